package dev.mortise.lock.spring.internal;

import java.lang.reflect.Method;
import org.springframework.util.ClassUtils;

/** Recognises the beans that a test has replaced with Mockito's mocks, which start-up checks must leave alone. */
public final class Mocks {
    private Mocks() {}

    public static boolean isMock(Object bean) {
        try {
            Class<?> mockito = ClassUtils.forName("org.mockito.Mockito", Mocks.class.getClassLoader());
            Method details = mockito.getMethod("mockingDetails", Object.class);
            return Boolean.TRUE.equals(
                            details.getReturnType().getMethod("isMock").invoke(details.invoke(null, bean)))
                    && !Boolean.TRUE.equals(
                            details.getReturnType().getMethod("isSpy").invoke(details.invoke(null, bean)));
        } catch (ReflectiveOperationException | LinkageError e) {
            return false;
        }
    }
}
