package dev.mortise.lock.spring.internal.call;

import org.jspecify.annotations.Nullable;
import org.springframework.aop.ProxyMethodInvocation;

/** Replaces {@link InsideTransaction} and {@link InsideAspects} for an invocation whose work begins after it returns. */
public interface InnerAdvice {
    /** The attribute of the invocation that holds it. */
    String ATTRIBUTE = InnerAdvice.class.getName();

    static @Nullable InnerAdvice of(ProxyMethodInvocation call) {
        return (InnerAdvice) call.getUserAttribute(ATTRIBUTE);
    }

    Object insideTransaction(ProxyMethodInvocation call);

    Object insideAspects(ProxyMethodInvocation call);
}
