package dev.mortise.lock.spring.internal.call;

import dev.mortise.lock.spring.internal.method.LockedMethods;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import org.aopalliance.aop.Advice;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.Advisor;
import org.springframework.aop.PointcutAdvisor;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.framework.ReflectiveMethodInvocation;
import org.springframework.cache.interceptor.CacheInterceptor;
import org.springframework.cache.interceptor.CacheOperation;
import org.springframework.cache.interceptor.CacheOperationSource;
import org.springframework.cache.interceptor.CacheableOperation;
import org.springframework.transaction.interceptor.TransactionInterceptor;

/**
 * Looks for a {@code @Cacheable} method's result before its lock is taken. On a miss the cache is read again and filled
 * under the lock, so callers that waited do not repeat the work.
 */
final class CacheProbe {
    record Hit(@Nullable Object value) {}

    private static final class Miss extends RuntimeException {
        private static final long serialVersionUID = 1;

        Miss() {
            super(null, null, false, false);
        }
    }

    private CacheProbe() {}

    static Optional<Hit> find(CacheInterceptor cache, ProxyMethodInvocation call, Advice lock) throws Throwable {
        CacheOperationSource source = cache.getCacheOperationSource();
        Class<?> target = LockedMethods.targetOf(call);
        Collection<CacheOperation> operations =
                source == null ? null : source.getCacheOperations(call.getMethod(), target);
        if (operations == null
                || !operations.stream().allMatch(CacheableOperation.class::isInstance)
                || !comesNext(cache, call, target, lock)) {
            return Optional.empty();
        }
        try {
            return Optional.of(new Hit(cache.invoke(
                    new ReflectiveMethodInvocation(
                            call.getProxy(), call.getThis(), call.getMethod(), call.getArguments(), target, List.of()) {
                        @Override
                        public Object proceed() {
                            throw new Miss();
                        }
                    })));
        } catch (Miss e) {
            return Optional.empty();
        }
    }

    /** A hit must not bypass an aspect between the lock and the cache, which may check permissions. */
    private static boolean comesNext(CacheInterceptor cache, ProxyMethodInvocation call, Class<?> target, Advice lock) {
        return call.getProxy() instanceof Advised proxy
                && Arrays.stream(proxy.getAdvisors())
                        .filter(advisor -> !(advisor instanceof PointcutAdvisor some)
                                || some.getPointcut().getMethodMatcher().matches(call.getMethod(), target))
                        .map(Advisor::getAdvice)
                        .dropWhile(advice -> !advice.equals(lock))
                        .skip(1)
                        .filter(advice ->
                                !(advice instanceof TransactionInterceptor || advice instanceof InsideTransaction))
                        // Spring Retry advises every method of a bean that has a @Retryable one.
                        .filter(advice -> !advice.getClass().getName().startsWith("org.springframework.retry."))
                        .findFirst()
                        .filter(cache::equals)
                        .isPresent();
    }
}
