package dev.mortise.lock.spring.internal.store;

import com.zaxxer.hikari.HikariDataSource;
import dev.mortise.lock.spring.internal.Reflection;
import java.util.HashMap;
import java.util.Map;
import java.util.regex.Pattern;
import javax.sql.DataSource;
import org.springframework.util.ClassUtils;
import org.springframework.util.StringUtils;

/**
 * Reads from a pool's settings which database it leads to. It borrows no connection, because the callers that wait for a
 * lock can hold all of them.
 */
final class PoolAddress {
    /** The properties with which the {@code DataSource} classes of the supported drivers name a database. */
    private static final Pattern NAMES_DATABASE = Pattern.compile("(?i)url|serverNames?|port(Numbers?)?|databaseName");

    private PoolAddress() {}

    /**
     * Returns a value that is equal for two pools only if they have the same server and database. HikariCP prefers a
     * {@code DataSource} to a class with properties, and that to a URL.
     */
    static Object of(HikariDataSource pool) {
        if (pool.getDataSource() != null) {
            return ofInner(pool.getDataSource());
        }
        String url = StringUtils.hasText(pool.getJdbcUrl()) ? pool.getJdbcUrl() : pool.getDataSourceJNDI();
        if (StringUtils.hasText(url) && !StringUtils.hasText(pool.getDataSourceClassName())) {
            return withoutParameters(url);
        }
        Map<Object, Object> address = new HashMap<>();
        pool.getDataSourceProperties().forEach((name, value) -> {
            if (NAMES_DATABASE.matcher(name.toString()).matches()) {
                address.put(name, value instanceof String text ? withoutParameters(text) : value);
            }
        });
        if (address.isEmpty()) {
            address.putAll(pool.getDataSourceProperties());
            address.keySet().removeAll(FollowingPool.LOGIN);
        }
        return address;
    }

    /** One that shows no URL is its own address. */
    private static Object ofInner(DataSource inner) {
        if (ClassUtils.hasMethod(inner.getClass(), "getUrl")) {
            return withoutParameters(String.valueOf(Reflection.call(inner, "getUrl")));
        }
        Object target = ClassUtils.hasMethod(inner.getClass(), "getTargetDataSource")
                ? Reflection.call(inner, "getTargetDataSource")
                : null;
        return target instanceof DataSource wrapped ? ofInner(wrapped) : inner;
    }

    private static String withoutParameters(String url) {
        return url.split("[?;]", 2)[0].trim();
    }
}
