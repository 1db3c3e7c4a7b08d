package org.example;

import dev.mortise.lock.spring.MortiseAutoConfiguration;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;

/** Runs each public method of the class that the argument names, and prints its result. */
public class Cases {
    public static ApplicationContextRunner withoutMortise(Class<?>... configurations) {
        return new ApplicationContextRunner()
                .withConfiguration(AutoConfigurations.of(AopAutoConfiguration.class))
                .withConfiguration(AutoConfigurations.of(configurations));
    }

    public static ApplicationContextRunner withMortise(Class<?>... configurations) {
        return withoutMortise(configurations)
                .withConfiguration(AutoConfigurations.of(MortiseAutoConfiguration.class))
                .withPropertyValues("mortise.test-mode=true");
    }

    public static void main(String[] arguments) throws Exception {
        Class<?> cases = Class.forName("org.example." + arguments[0]);
        for (Method method : cases.getDeclaredMethods()) {
            if (Modifier.isPublic(method.getModifiers()) && !method.isSynthetic()) {
                try {
                    method.invoke(cases.getConstructor().newInstance());
                    System.out.println("case " + method.getName() + " passed");
                } catch (InvocationTargetException e) {
                    e.getCause().printStackTrace(System.out);
                    System.out.println("case " + method.getName() + " failed");
                }
            }
        }
        System.exit(0);
    }
}
