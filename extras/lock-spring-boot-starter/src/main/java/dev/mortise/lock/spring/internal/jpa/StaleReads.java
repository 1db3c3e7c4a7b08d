package dev.mortise.lock.spring.internal.jpa;

import dev.mortise.lock.spring.Locked;
import dev.mortise.lock.spring.internal.MortiseProperties.StaleMode;
import dev.mortise.lock.spring.internal.Reflection;
import dev.mortise.lock.spring.internal.method.LockedMethod;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.transaction.support.ResourceHolderSupport;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;

/** Keeps a {@link Locked} method from reading what its caller's session has cached before the lock. Thread-safe. */
public final class StaleReads {
    private static final ClassLoader LOADER = StaleReads.class.getClassLoader();
    private static final boolean HAS_JDBC =
            ClassUtils.isPresent("org.springframework.jdbc.datasource.ConnectionHolder", LOADER);
    private static final boolean HAS_JPA = ClassUtils.isPresent("jakarta.persistence.EntityManager", LOADER)
            && ClassUtils.isPresent("org.springframework.orm.jpa.EntityManagerHolder", LOADER);
    private static final boolean HAS_HIBERNATE = ClassUtils.isPresent("org.hibernate.Session", LOADER);

    /** A method in a transaction with this declared isolation level. */
    private record Join(LockedMethod method, @Nullable Integer isolation) {}

    private final Set<Join> inspected = ConcurrentHashMap.newKeySet();
    private final StaleMode mode;

    public StaleReads(StaleMode mode) {
        this.mode = mode;
    }

    /** Takes the resources that the method shares with its caller. */
    public void prevent(LockedMethod method, List<ResourceHolderSupport> resources, boolean joins) {
        // Reading the connection's level can cost a request.
        boolean firstJoin = joins
                && inspected.add(
                        new Join(method, TransactionSynchronizationManager.getCurrentTransactionIsolationLevel()));
        for (ResourceHolderSupport resource : resources) {
            if (HAS_JDBC && firstJoin && resource instanceof ConnectionHolder holder) {
                // Spring reflects on this bean, so no signature may name an optional class.
                warnOfSnapshot(method, holder::getConnection);
            } else if (HAS_JPA && mode != StaleMode.OFF && resource instanceof EntityManagerHolder holder) {
                if (HAS_HIBERNATE) {
                    StaleEntities.refresh(method, holder, mode, joins);
                } else {
                    warn(method, "the JPA provider is not Hibernate");
                }
            } else if (resource.getClass().getName().equals("org.mybatis.spring.SqlSessionHolder")) {
                Reflection.call(resource, "getSqlSession", "clearCache");
            }
        }
    }

    static void warn(LockedMethod method, String obstacle) {
        method.warnOnce(
                "can get stale entities that were read before its lock, and lose updates. They are not read again,"
                        + " because " + obstacle + ". Read them inside the method");
    }

    /** The fence detects a stale snapshot, except H2's for each table. SERIALIZABLE protects itself. */
    private static void warnOfSnapshot(LockedMethod method, Supplier<Connection> holder) {
        try {
            Connection connection = holder.get();
            if (connection.getTransactionIsolation() == Connection.TRANSACTION_REPEATABLE_READ
                    && (!method.isFenced()
                            || connection.getMetaData().getDatabaseProductName().equals("H2"))) {
                method.warnOnce(
                        "joins a transaction under REPEATABLE READ, whose snapshot can be older than the lock, and can"
                                + " lose updates. Use READ COMMITTED, or let the method begin the transaction");
            }
        } catch (SQLException | IllegalArgumentException | IllegalStateException e) {
            // The holder has no usable connection. If the method needs one, it reports that itself.
        }
    }
}
