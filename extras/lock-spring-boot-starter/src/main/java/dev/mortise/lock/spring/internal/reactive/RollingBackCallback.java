package dev.mortise.lock.spring.internal.reactive;

import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.function.UnaryOperator;
import org.springframework.core.Ordered;
import org.springframework.core.PriorityOrdered;
import org.springframework.core.annotation.OrderUtils;
import org.springframework.transaction.TransactionException;
import org.springframework.transaction.reactive.TransactionContext;
import org.springframework.transaction.reactive.TransactionSynchronization;
import reactor.core.publisher.Mono;

/**
 * Makes each failure of a callback before the commit roll back. Spring omits the rollback after a checked exception or a
 * {@link TransactionException}, and its clean-up then commits the work.
 */
sealed class RollingBackCallback implements TransactionSynchronization, Ordered {
    private static final class WithPriority extends RollingBackCallback implements PriorityOrdered {
        WithPriority(TransactionSynchronization callback, Set<TransactionSynchronization> registered) {
            super(callback, registered);
        }
    }

    private final TransactionSynchronization callback;
    private final Set<TransactionSynchronization> registered;

    private RollingBackCallback(TransactionSynchronization callback, Set<TransactionSynchronization> registered) {
        this.callback = callback;
        this.registered = registered;
    }

    static void wrapAllIn(TransactionContext transaction) {
        Set<TransactionSynchronization> all = Objects.requireNonNull(transaction.getSynchronizations());
        replaceAll(
                all,
                each -> each instanceof PriorityOrdered
                        ? new WithPriority(each, all)
                        : new RollingBackCallback(each, all));
    }

    /** Spring keeps a callback once by its identity, so the originals must be back before any can be registered again. */
    static void unwrapAllIn(TransactionContext transaction) {
        unwrapAll(Objects.requireNonNull(transaction.getSynchronizations()));
    }

    private static void unwrapAll(Set<TransactionSynchronization> callbacks) {
        replaceAll(callbacks, each -> each instanceof RollingBackCallback wrapper ? wrapper.callback : each);
    }

    /** Spring calls the wrappers from its own copy of the set. Only the first of them is still in the set. */
    private void unwrapAllOnce() {
        if (registered.contains(this)) {
            unwrapAll(registered);
        }
    }

    private static void replaceAll(
            Set<TransactionSynchronization> callbacks, UnaryOperator<TransactionSynchronization> replacement) {
        synchronized (callbacks) {
            List<TransactionSynchronization> replaced =
                    callbacks.stream().map(replacement).toList();
            callbacks.clear();
            callbacks.addAll(replaced);
        }
    }

    @Override
    public Mono<Void> beforeCommit(boolean readOnly) {
        unwrapAllOnce();
        return Mono.defer(() -> callback.beforeCommit(readOnly))
                .onErrorMap(e -> e instanceof TransactionException || !(e instanceof RuntimeException), RollBack::new);
    }

    @Override
    public int getOrder() {
        return callback instanceof Ordered ordered
                ? ordered.getOrder()
                : OrderUtils.getOrder(callback.getClass(), LOWEST_PRECEDENCE);
    }

    @Override
    public Mono<Void> suspend() {
        return callback.suspend();
    }

    @Override
    public Mono<Void> resume() {
        return callback.resume();
    }

    @Override
    public Mono<Void> beforeCompletion() {
        unwrapAllOnce();
        return callback.beforeCompletion();
    }

    @Override
    public Mono<Void> afterCommit() {
        return callback.afterCommit();
    }

    @Override
    public Mono<Void> afterCompletion(int status) {
        return callback.afterCompletion(status);
    }
}
