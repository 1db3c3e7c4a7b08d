package dev.mortise.lock.spring;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LeaseLostException;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.transaction.ConfigurableTransactionManager;
import org.springframework.transaction.TransactionExecution;
import org.springframework.transaction.TransactionExecutionListener;
import org.springframework.transaction.support.ResourceHolderSupport;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Ties transactions to the leases of {@link Locked} methods. As a post-processor, it listens to each transaction manager. */
final class Transactions implements BeanPostProcessor, TransactionExecutionListener {
    /** The transaction that a call finds, and the connections and entity managers that are bound to its thread. */
    record Snapshot(boolean isOpen, List<ResourceHolderSupport> resources) {
        static Snapshot take() {
            return new Snapshot(
                    TransactionSynchronizationManager.isSynchronizationActive()
                            && TransactionSynchronizationManager.isActualTransactionActive(),
                    bound());
        }

        static List<ResourceHolderSupport> bound() {
            return TransactionSynchronizationManager.getResourceMap().values().stream()
                    .filter(ResourceHolderSupport.class::isInstance)
                    .map(ResourceHolderSupport.class::cast)
                    .toList();
        }

        /** Whether this thread can no longer write in that transaction, as under {@code REQUIRES_NEW}. */
        boolean isSuspended() {
            return !resources.isEmpty() && Collections.disjoint(resources, bound());
        }
    }

    @Override
    public Object postProcessBeforeInitialization(Object bean, String name) {
        // Boot adds the listener beans to its own managers.
        if (bean instanceof ConfigurableTransactionManager manager
                && !manager.getTransactionExecutionListeners().contains(this)) {
            manager.addListener(this);
        }
        return bean;
    }

    /** Rolls back a transaction that began under a lock, if the lease is lost. It runs after all synchronizations. */
    @Override
    public void beforeCommit(TransactionExecution transaction) {
        CurrentLease.all().forEach(Lease::ensureHeld);
    }

    /** Releasing on return would let the next holder read before this one's changes are committed. */
    static void keepUntilCompletion(CallLocks locks) {
        locks.retain();
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void beforeCommit(boolean readOnly) {
                locks.ensureHeld();
            }

            @Override
            public void afterCompletion(int status) {
                Optional<LeaseLostException> unused = locks.done(); // The client has logged the loss.
            }
        });
    }

    static void afterCommit(Runnable action) {
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void afterCommit() {
                action.run();
            }
        });
    }
}
