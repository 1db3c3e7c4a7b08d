package dev.mortise.lock.spring.internal.reactive;

import dev.mortise.lock.spring.internal.call.InnerAdvice;
import dev.mortise.lock.spring.internal.call.Passes;
import dev.mortise.lock.spring.internal.method.LockedMethod;
import java.util.Objects;
import java.util.function.BiFunction;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.aop.interceptor.ExposeInvocationInterceptor;
import org.springframework.core.KotlinDetector;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * Leads the inner advice of a reactive method to its subscription. All subscriptions share the invocation's attributes, so
 * these hold only this object, which is their key in the context. Thread-safe.
 */
final class Subscriptions implements InnerAdvice {
    private final LockedMethod method;

    /** The key of the {@link Passes} that the attempts of a retry share. */
    private final Object retries = new Object();

    /** Serves behind an advice that drops the context, as {@code @Cacheable(sync = true)} does. */
    private volatile @Nullable ReactiveGuard latest;

    private Subscriptions(LockedMethod method) {
        this.method = method;
    }

    @SuppressWarnings("LockOnNonEnclosingClassLiteral") // Passes writes to the same map under that lock.
    static void mark(ProxyMethodInvocation call, LockedMethod method) {
        synchronized (Passes.class) {
            if (InnerAdvice.of(call) == null) {
                call.setUserAttribute(ATTRIBUTE, new Subscriptions(method));
            }
        }
    }

    private static Subscriptions of(ProxyMethodInvocation call) {
        return (Subscriptions) Objects.requireNonNull(InnerAdvice.of(call));
    }

    /** Outside a retry, each subscription is a new call, as is each run of a {@code @Scheduled} method. */
    static Passes passes(ProxyMethodInvocation call, ContextView context) {
        return context.<Passes>getOrEmpty(of(call).retries).orElseGet(() -> new Passes(call.getMethod()));
    }

    /** Runs the advice inside the lock, and the method. */
    static Mono<Object> proceed(ProxyMethodInvocation call, ReactiveGuard guard) {
        Subscriptions all = of(call);
        all.latest = guard;
        return Mono.defer(() -> proceed(call)).contextWrite(context -> context.put(all, guard));
    }

    /** An invocation can proceed only once, and an aspect's advice looks for it on the thread. */
    static Mono<Object> proceed(ProxyMethodInvocation call) {
        try {
            return asMono(call, ExposeInvocationInterceptor.INSTANCE.invoke(call.invocableClone()));
        } catch (Throwable e) {
            return Mono.error(e);
        }
    }

    /** An advice can return a plain value for a {@code suspend} function, as a cache does for a hit. */
    private static Mono<Object> asMono(MethodInvocation call, @Nullable Object result) {
        if (result instanceof Mono<?> work) {
            return work.cast(Object.class);
        }
        return KotlinDetector.isSuspendingFunction(call.getMethod())
                ? Mono.justOrEmpty(result)
                : Mono.error(new NullPointerException(call.getMethod() + " returned null instead of a Mono"));
    }

    static Object outsideRetries(ProxyMethodInvocation call, LockedMethod method) throws Throwable {
        mark(call, method);
        Object key = of(call).retries;
        return asMono(call, call.proceed()).contextWrite(context -> context.put(key, new Passes(call.getMethod())));
    }

    /** At a second subscription, Spring's transaction advice would skip all advice inside it. */
    static Object outsideTransaction(MethodInvocation call) {
        return Mono.defer(() -> proceed((ProxyMethodInvocation) call));
    }

    @Override
    public Object insideTransaction(ProxyMethodInvocation call) {
        ReactiveTransactions.refuseBlockingManager(method);
        return guarded(call, (guard, context) -> guard.insideTransaction(call, context));
    }

    @Override
    public Object insideAspects(ProxyMethodInvocation call) {
        return guarded(call, (guard, _) -> guard.insideAspects(call));
    }

    private Mono<Object> guarded(
            ProxyMethodInvocation call, BiFunction<ReactiveGuard, ContextView, Mono<Object>> step) {
        return Mono.deferContextual(context -> {
            ReactiveGuard guard = context.getOrDefault(this, latest);
            // The outer of two proxies may have left the locking to the inner one.
            return guard == null ? proceed(call) : step.apply(guard, context);
        });
    }
}
