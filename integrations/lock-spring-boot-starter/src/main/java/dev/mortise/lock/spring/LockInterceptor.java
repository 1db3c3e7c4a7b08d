package dev.mortise.lock.spring;

import dev.mortise.lock.LeaseLostException;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.spi.Claim;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.aop.support.AopUtils;
import org.springframework.core.MethodClassKey;
import org.springframework.core.Ordered;
import org.springframework.core.env.Environment;
import org.springframework.dao.CannotAcquireLockException;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ReflectionUtils;

/** Runs a {@link Locked} method under its locks. */
final class LockInterceptor implements MethodInterceptor {
    private static final Logger LOG = System.getLogger("dev.mortise.lock");

    private final Map<MethodClassKey, LockedMethod> methods = new ConcurrentHashMap<>();
    private final Environment environment;
    private final Supplier<LockClient> client;

    LockInterceptor(Environment environment, Supplier<LockClient> client) {
        this.environment = environment;
        this.client = client;
    }

    @Override
    public @Nullable Object invoke(MethodInvocation call) throws Throwable {
        LockedMethod method = lockedMethod(call);
        List<String> names = method.lockNames(call.getArguments());
        Optional<CallLocks> locks;
        try {
            locks = CallLocks.acquire(client.get(), method, names);
        } catch (InterruptedException e) {
            if (ReflectionUtils.declaresException(call.getMethod(), InterruptedException.class)) {
                throw e;
            }
            Thread.currentThread().interrupt();
            throw new CannotAcquireLockException(method + ": interrupted while waiting for the lock", e);
        }
        if (locks.isPresent()) {
            return run(call, method, locks.get());
        }
        if (method.skips()) {
            return method.skippedResult();
        }
        throw new LockBusyException(
                method + ": " + names.stream().map(Claim::printable).toList() + " stayed held for "
                        + method.patience().toMillis() + " ms; retry, or raise patience");
    }

    private LockedMethod lockedMethod(MethodInvocation call) {
        Method invoked = call.getMethod();
        Class<?> target = AopProxyUtils.ultimateTargetClass(Objects.requireNonNull(call.getThis()));
        return methods.computeIfAbsent(
                new MethodClassKey(invoked, target),
                key -> LockedMethod.read(AopUtils.getMostSpecificMethod(invoked, target), environment)
                        .or(() -> LockedMethod.read(invoked, environment))
                        .orElseThrow());
    }

    private static @Nullable Object run(MethodInvocation call, LockedMethod method, CallLocks locks) throws Throwable {
        Object result;
        CurrentLease.enter(method.name(), locks.leases());
        try {
            keepThroughOpenTransaction(locks);
            result = call.proceed();
        } catch (Throwable e) {
            locks.done().ifPresent(e::addSuppressed);
            throw e;
        } finally {
            CurrentLease.leave();
        }
        if (method.returnsStage() && result instanceof CompletionStage<?> stage) {
            return releasedAfter(stage, locks);
        }
        Optional<LeaseLostException> lost = locks.done();
        if (lost.isPresent()) {
            throw lost.get();
        }
        return result;
    }

    /** Releasing on return would let the next holder read before this one's changes are committed. */
    private static void keepThroughOpenTransaction(CallLocks locks) {
        if (TransactionSynchronizationManager.isSynchronizationActive()
                && TransactionSynchronizationManager.isActualTransactionActive()) {
            TransactionSynchronizationManager.registerSynchronization(new ReleaseAfterCompletion(locks));
            locks.retain();
        }
    }

    /** A new future, because cancelling a dependent stage would skip the release. */
    private static CompletableFuture<@Nullable Object> releasedAfter(CompletionStage<?> stage, CallLocks locks) {
        CompletableFuture<@Nullable Object> released = new CompletableFuture<>();
        stage.whenComplete((value, failure) -> {
            Optional<LeaseLostException> lost = locks.done();
            if (failure != null) {
                lost.ifPresent(failure::addSuppressed);
                released.completeExceptionally(failure);
            } else if (lost.isPresent()) {
                released.completeExceptionally(lost.get());
            } else {
                released.complete(value);
            }
        });
        return released;
    }

    private record ReleaseAfterCompletion(CallLocks locks) implements TransactionSynchronization {
        @Override
        public int getOrder() {
            return Ordered.LOWEST_PRECEDENCE;
        }

        @Override
        public void beforeCommit(boolean readOnly) {
            locks.ensureHeld();
        }

        @Override
        public void afterCompletion(int status) {
            Optional<LeaseLostException> lost = locks.done();
            if (lost.isPresent() && status != STATUS_ROLLED_BACK) {
                LOG.log(
                        Level.WARNING,
                        "a lock was lost during a commit: " + lost.get().getMessage());
            }
        }
    }
}
