package dev.mortise.lock.spring.internal.store;

import dev.mortise.lock.spring.internal.MortiseConfigurationException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.boot.autoconfigure.data.redis.RedisConnectionDetails;
import org.springframework.boot.data.redis.autoconfigure.DataRedisConnectionDetails;
import org.springframework.boot.ssl.SslBundle;
import org.springframework.boot.ssl.SslBundles;
import org.springframework.core.env.Environment;
import org.springframework.util.ClassUtils;
import org.springframework.util.StringUtils;

/** Boot's connection details for Redis as a URI of Mortise. Their interface is another in each Boot line. */
final class RedisDetails {
    private final String uri;
    private @Nullable SslBundle bundle;
    private final Map<String, String> options = new HashMap<>();
    private final boolean fromProperties;

    private RedisDetails(Object bean, String uri, @Nullable SslBundle bundle) {
        this.uri = uri;
        this.bundle = bundle;
        fromProperties = bean.getClass().getName().matches("org\\.springframework\\.boot\\..*\\.Properties\\w+");
    }

    /** Returns null if the application has no such bean. */
    static @Nullable RedisDetails find(BeanFactory beans, Environment environment) {
        if (isPresent("org.springframework.boot.autoconfigure.data.redis.RedisConnectionDetails")) {
            return Boot3.find(beans, environment);
        }
        return isPresent("org.springframework.boot.data.redis.autoconfigure.DataRedisConnectionDetails")
                ? Boot4.find(beans)
                : null;
    }

    private static boolean isPresent(String type) {
        return ClassUtils.isPresent(type, RedisDetails.class.getClassLoader());
    }

    /** Has no secrets. */
    String uri() {
        return uri;
    }

    @Nullable
    SslBundle bundle() {
        return bundle;
    }

    /** Includes the passwords. */
    Map<String, String> options() {
        return options;
    }

    /** False for a service connection, or a bean of the application. */
    boolean fromProperties() {
        return fromProperties;
    }

    /** Lettuce, too, ignores a user without a password. */
    private RedisDetails login(String prefix, @Nullable String user, @Nullable String password) {
        if (password != null && !password.isBlank()) {
            options.put(prefix + "password", password);
            if (user != null && !user.isBlank()) {
                options.put(prefix + "user", user);
            }
        }
        return this;
    }

    private static String standalone(String host, int port, int database) {
        // A spring.data.redis.url without a port has the port -1.
        return "redis://" + address(host, port < 0 ? 6379 : port) + "/" + database;
    }

    private static <N> String sentinel(List<N> nodes, Function<N, String> address, String master, int database) {
        if (!StringUtils.hasText(master)) {
            throw new IllegalArgumentException("spring.data.redis.sentinel.master is not set");
        }
        return several("redis+sentinel://", nodes, address) + "/"
                + URLEncoder.encode(master, StandardCharsets.UTF_8).replace("+", "%20") + "?database=" + database;
    }

    private static <N> String several(String scheme, List<N> nodes, Function<N, String> address) {
        return nodes.stream().map(address).collect(Collectors.joining(",", scheme, ""));
    }

    private static String address(String host, int port) {
        return (host.contains(":") && !host.startsWith("[") ? "[" + host + "]" : host) + ":" + port;
    }

    private static final class Boot3 {
        /** Before Boot 3.5, only the properties say whether to use TLS, even beside a service connection. */
        private static final boolean HAS_BUNDLE =
                ClassUtils.hasMethod(RedisConnectionDetails.Standalone.class, "getSslBundle");

        static @Nullable RedisDetails find(BeanFactory beans, Environment environment) {
            var bean = beans.getBeanProvider(RedisConnectionDetails.class).getIfAvailable();
            if (bean == null) {
                return null;
            }
            RedisDetails details = servers(bean).login("", bean.getUsername(), bean.getPassword());
            String bundle = environment.getProperty("spring.data.redis.ssl.bundle");
            if (!HAS_BUNDLE
                    && environment.getProperty("spring.data.redis.ssl.enabled", Boolean.class, bundle != null)) {
                details.options.put("tls", "true");
                details.bundle =
                        bundle == null ? null : beans.getBean(SslBundles.class).getBundle(bundle);
            }
            return details;
        }

        private static RedisDetails servers(RedisConnectionDetails bean) {
            Function<RedisConnectionDetails.Node, String> address = node -> address(node.host(), node.port());
            var sentinel = bean.getSentinel();
            if (sentinel != null) {
                String uri = sentinel(sentinel.getNodes(), address, sentinel.getMaster(), sentinel.getDatabase());
                return new RedisDetails(bean, uri, HAS_BUNDLE ? sentinel.getSslBundle() : null)
                        .login("sentinel-", sentinel.getUsername(), sentinel.getPassword());
            }
            var cluster = bean.getCluster();
            if (cluster != null) {
                return new RedisDetails(
                        bean,
                        several("redis+cluster://", cluster.getNodes(), address),
                        HAS_BUNDLE ? cluster.getSslBundle() : null);
            }
            var one = bean.getStandalone();
            return new RedisDetails(
                    bean,
                    standalone(one.getHost(), one.getPort(), one.getDatabase()),
                    HAS_BUNDLE ? one.getSslBundle() : null);
        }
    }

    private static final class Boot4 {
        static @Nullable RedisDetails find(BeanFactory beans) {
            var bean = beans.getBeanProvider(DataRedisConnectionDetails.class).getIfAvailable();
            return bean == null ? null : servers(bean).login("", bean.getUsername(), bean.getPassword());
        }

        private static RedisDetails servers(DataRedisConnectionDetails bean) {
            Function<DataRedisConnectionDetails.Node, String> address = node -> address(node.host(), node.port());
            var sentinel = bean.getSentinel();
            if (sentinel != null) {
                String uri = sentinel(sentinel.getNodes(), address, sentinel.getMaster(), sentinel.getDatabase());
                return new RedisDetails(bean, uri, bean.getSslBundle())
                        .login("sentinel-", sentinel.getUsername(), sentinel.getPassword());
            }
            var cluster = bean.getCluster();
            if (cluster != null) {
                return new RedisDetails(
                        bean, several("redis+cluster://", cluster.getNodes(), address), bean.getSslBundle());
            }
            if (bean.getMasterReplica() != null) {
                throw new MortiseConfigurationException(
                        "mortise.redis cannot tell which node of spring.data.redis.masterreplica is the master",
                        "Put the master's address in mortise.uri instead.",
                        null);
            }
            var one = Objects.requireNonNull(bean.getStandalone(), "standalone");
            return new RedisDetails(
                    bean, standalone(one.getHost(), one.getPort(), one.getDatabase()), bean.getSslBundle());
        }
    }
}
