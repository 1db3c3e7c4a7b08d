package dev.mortise.lock.spring.internal.startup;

import static org.springframework.transaction.config.TransactionManagementConfigUtils.TRANSACTION_ADVISOR_BEAN_NAME;

import dev.mortise.lock.spring.internal.MortiseConfigurationException;
import dev.mortise.lock.spring.internal.method.LockedMethod;
import java.lang.reflect.Method;
import java.util.List;
import javax.sql.DataSource;
import org.springframework.beans.factory.BeanFactoryUtils;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.support.RootBeanDefinition;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.transaction.TransactionManager;
import org.springframework.transaction.annotation.TransactionManagementConfigurer;
import org.springframework.transaction.interceptor.TransactionAspectSupport;

/** Refuses a locked method whose writes the application's transactions would not roll back. */
record TransactionSetUp(ConfigurableListableBeanFactory beans) {
    void check(LockedMethod method) {
        if (method.needsTransaction()) {
            refuseBrokersManager(method);
            refuseWeaving(method);
        }
    }

    /** Boot declares no manager for the database once it has declared a broker's. */
    private void refuseBrokersManager(LockedMethod method) {
        List<String> managers = namesOf(TransactionManager.class);
        if (managers.size() == 1
                && hasType(managers.getFirst(), "org\\.springframework\\.(kafka|pulsar)\\..*")
                && isAutoConfigured(managers.getFirst())
                && !namesOf(DataSource.class).isEmpty()
                && namesOf(TransactionManagementConfigurer.class).isEmpty()
                && method.transactionManager(beans).isEmpty()) {
            throw new MortiseConfigurationException(
                    method + " would write to the database without a transaction, because the only transaction manager"
                            + " is the message broker's",
                    "Declare the database's manager as a @Primary bean named transactionManager. If the method needs"
                            + " only the broker's, write @Transactional(\"" + managers.getFirst() + "\").",
                    null);
        }
    }

    /** A woven transaction begins inside every proxy, so after Mortise's checks, unless it joins that of a proxy. */
    private void refuseWeaving(LockedMethod method) {
        if (method.kind().recordsSuccess()
                && !method.isReadOnly()
                && (method.suspendsTransaction() || !beans.containsBean(TRANSACTION_ADVISOR_BEAN_NAME))
                && namesOf(TransactionAspectSupport.class).stream()
                        .anyMatch(name -> hasType(name, "org\\.springframework\\.transaction\\.aspectj\\..*"))) {
            throw new MortiseConfigurationException(
                    method + " has onceFor or untilDoneEvery, but its transaction is in AspectJ mode, so it could"
                            + " commit after a checked exception, and then run again",
                    "Use @EnableTransactionManagement(mode = PROXY), or replace the method's @Transactional with a"
                            + " TransactionTemplate inside it.",
                    null);
        }
    }

    /** An application that declares the broker's manager itself has chosen it. */
    private boolean isAutoConfigured(String name) {
        Method factory = beans.containsBeanDefinition(name)
                        && beans.getMergedBeanDefinition(name) instanceof RootBeanDefinition definition
                ? definition.getResolvedFactoryMethod()
                : null;
        return factory != null
                && factory.getDeclaringClass().getNestHost().isAnnotationPresent(AutoConfiguration.class);
    }

    private List<String> namesOf(Class<?> type) {
        return List.of(BeanFactoryUtils.beanNamesForTypeIncludingAncestors(beans, type, true, false));
    }

    /** By name, because the starter depends on none of these libraries. */
    private boolean hasType(String bean, String pattern) {
        Class<?> type = beans.getType(bean, false);
        return type != null && type.getName().matches(pattern);
    }
}
