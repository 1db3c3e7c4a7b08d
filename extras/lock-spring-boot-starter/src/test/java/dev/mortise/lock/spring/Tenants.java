package dev.mortise.lock.spring;

import java.util.Map;
import javax.sql.DataSource;
import org.hibernate.context.spi.CurrentTenantIdentifierResolver;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;

/** The thread's tenant, {@code a} or {@code b}, for Hibernate and for a routing data source. */
public final class Tenants implements CurrentTenantIdentifierResolver<String> {
    private static final ThreadLocal<String> CURRENT = ThreadLocal.withInitial(() -> "a");

    static void as(String tenant, Runnable work) {
        CURRENT.set(tenant);
        try {
            work.run();
        } finally {
            CURRENT.remove();
        }
    }

    static DataSource routing(DataSource a, DataSource b) {
        AbstractRoutingDataSource routing = new AbstractRoutingDataSource() {
            @Override
            protected Object determineCurrentLookupKey() {
                return CURRENT.get();
            }
        };
        routing.setTargetDataSources(Map.of("a", a, "b", b));
        routing.afterPropertiesSet();
        return routing;
    }

    @Override
    public String resolveCurrentTenantIdentifier() {
        return CURRENT.get();
    }

    @Override
    public boolean validateExistingCurrentSessions() {
        return false;
    }
}
