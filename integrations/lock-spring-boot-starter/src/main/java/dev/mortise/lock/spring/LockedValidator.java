package dev.mortise.lock.spring;

import java.lang.reflect.Method;
import java.util.Optional;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.core.env.Environment;
import org.springframework.util.ReflectionUtils;

/** Reads each {@link Locked} annotation when its bean is created, so that a wrong one fails at start-up. */
final class LockedValidator implements BeanPostProcessor {
    private final Environment environment;

    LockedValidator(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String beanName) {
        Class<?> type = AopProxyUtils.ultimateTargetClass(bean);
        if (AnnotationUtils.isCandidateClass(type, Locked.class)) {
            for (Method method : methods(type)) {
                Optional<LockedMethod> unused = LockedMethod.read(method, environment);
            }
        }
        return bean;
    }

    private static Method[] methods(Class<?> type) {
        try {
            return ReflectionUtils.getUniqueDeclaredMethods(type, ReflectionUtils.USER_DECLARED_METHODS);
        } catch (IllegalStateException e) {
            // A library's bean has signatures that name an absent optional dependency, and cannot be inspected.
            return new Method[0];
        }
    }
}
