package dev.mortise.lock.spring;

import dev.mortise.lock.Lease;
import dev.mortise.lock.jdbc.JdbcFence;
import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import javax.sql.DataSource;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.annotation.BeanFactoryAnnotationUtils;
import org.springframework.core.env.Environment;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.CannotCreateTransactionException;
import org.springframework.transaction.IllegalTransactionStateException;
import org.springframework.transaction.TransactionManager;
import org.springframework.transaction.annotation.TransactionManagementConfigurer;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Checks the tokens of {@linkplain Locked#fenced() fenced} methods, in the database of their transaction. Thread-safe. */
final class Fences {
    private static final JdbcFence FENCE = new JdbcFence();

    private final BeanFactory beans;
    private final Environment environment;
    private final Map<String, DataSource> databases = new ConcurrentHashMap<>();

    Fences(BeanFactory beans, Environment environment) {
        this.beans = beans;
        this.environment = environment;
    }

    void prepareAtStartUp(LockedMethod method) {
        try {
            prepare(method);
        } catch (CannotCreateTransactionException e) {
            if (new MortiseProperties(environment).failFast()) {
                throw e;
            }
        }
    }

    /** Creates the table before the transaction begins, which on most databases cannot do that itself. */
    void prepare(LockedMethod method) {
        if (databases.containsKey(method.transactionManager())) {
            return;
        }
        DataSource database = databaseOf(method);
        try {
            FENCE.createTable(database);
        } catch (SQLException e) {
            throw new CannotCreateTransactionException(
                    method + " needs the table mortise_fence; check the database, or create the table in a migration"
                            + " from the .sql file in lock-jdbc: " + e.getMessage(),
                    e);
        }
        databases.put(method.transactionManager(), database);
    }

    private DataSource databaseOf(LockedMethod method) {
        TransactionManagementConfigurer configurer =
                beans.getBeanProvider(TransactionManagementConfigurer.class).getIfUnique();
        TransactionManager manager = !method.transactionManager().isEmpty()
                ? BeanFactoryAnnotationUtils.qualifiedBeanOfType(
                        beans, TransactionManager.class, environment.resolvePlaceholders(method.transactionManager()))
                : configurer != null
                        ? configurer.annotationDrivenTransactionManager()
                        : beans.getBeanProvider(TransactionManager.class).getIfUnique();
        // The managers of JDBC, JPA and Hibernate have this getter, but no common type.
        Method getter = manager == null ? null : ClassUtils.getMethodIfAvailable(manager.getClass(), "getDataSource");
        if (getter != null && ReflectionUtils.invokeMethod(getter, manager) instanceof DataSource database) {
            return database;
        }
        throw new MortiseConfigurationException(
                method + " is fenced, but has no transaction manager with a DataSource",
                "Name a JDBC or JPA transaction manager in @Transactional, or check CurrentLease's token yourself.",
                null);
    }

    void check(LockedMethod method, List<Lease> leases) {
        DataSource database = Objects.requireNonNull(databases.get(method.transactionManager()));
        if (!TransactionSynchronizationManager.isActualTransactionActive()
                || !TransactionSynchronizationManager.hasResource(database)) {
            throw new IllegalTransactionStateException(method + " is fenced, but its database has no open transaction;"
                    + " enable transaction management, and name the method's transaction manager in @Transactional");
        }
        Jdbc.check(database, method.kind(), leases);
    }

    /** Loaded only by applications that fence, because spring-jdbc is optional. */
    private static final class Jdbc {
        static void check(DataSource database, LockedMethod.Kind kind, List<Lease> leases) {
            new JdbcTemplate(database).execute((Connection transaction) -> {
                for (Lease lease : leases) {
                    switch (kind) {
                        case READ -> FENCE.checkRead(transaction, lease.name(), lease.token());
                        case WRITE -> FENCE.checkWrite(transaction, lease.name(), lease.token());
                        default -> FENCE.check(transaction, lease.name(), lease.token());
                    }
                }
                return leases;
            });
        }
    }
}
