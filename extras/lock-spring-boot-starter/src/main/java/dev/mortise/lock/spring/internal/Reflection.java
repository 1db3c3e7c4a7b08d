package dev.mortise.lock.spring.internal;

import java.lang.reflect.Method;
import org.jspecify.annotations.Nullable;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Calls libraries that the starter is not compiled against. */
public final class Reflection {
    private Reflection() {}

    /** Calls each method on the result of the one before, until that is null. */
    public static @Nullable Object call(Object target, String... methods) {
        Object result = target;
        for (int i = 0; i < methods.length && result != null; i++) {
            Method method = ClassUtils.getMethod(result.getClass(), methods[i]);
            result = ReflectionUtils.invokeMethod(
                    ClassUtils.getInterfaceMethodIfPossible(method, result.getClass()), result);
        }
        return result;
    }
}
