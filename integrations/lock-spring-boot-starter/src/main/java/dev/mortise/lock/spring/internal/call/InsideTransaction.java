package dev.mortise.lock.spring.internal.call;

import dev.mortise.lock.spring.Locked;
import java.util.Objects;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.ProxyMethodInvocation;

/** The innermost advice of a {@link Locked} method, which runs when the method's transaction has begun. */
public final class InsideTransaction implements MethodInterceptor {
    @Override
    public @Nullable Object invoke(MethodInvocation call) throws Throwable {
        return Objects.requireNonNull(LockedCall.of((ProxyMethodInvocation) call))
                .insideTransaction(call);
    }
}
