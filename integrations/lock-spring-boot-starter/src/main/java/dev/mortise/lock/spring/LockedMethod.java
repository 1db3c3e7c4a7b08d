package dev.mortise.lock.spring;

import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Option;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Flow;
import java.util.concurrent.Future;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.springframework.core.KotlinDetector;
import org.springframework.core.ReactiveAdapterRegistry;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.env.Environment;
import org.springframework.util.ClassUtils;

/** The validated {@link Locked} annotation of one method. */
final class LockedMethod {
    private static final Duration DEFAULT_PATIENCE = Duration.ofSeconds(30);
    private static final int MOST_KEYS = 32;
    private static final List<Class<?>> STAGES = List.of(CompletionStage.class, CompletableFuture.class, Future.class);

    private final Method method;
    private final String name;
    private final @Nullable KeyExpression key;
    private final @Nullable Duration interval;
    private final Duration patience;
    private final boolean skips;

    /** Returns empty if the method has no such annotation, and throws if it has one that cannot work. */
    static Optional<LockedMethod> read(Method method, Environment environment) {
        try {
            return Optional.ofNullable(AnnotatedElementUtils.findMergedAnnotation(method, Locked.class))
                    .map(locked -> new LockedMethod(method, locked, environment::resolveRequiredPlaceholders));
        } catch (IllegalArgumentException e) {
            throw new MortiseConfigurationException(
                    describe(method) + ": " + e.getMessage(), "Correct the annotation or its method.", e);
        }
    }

    private LockedMethod(Method method, Locked locked, UnaryOperator<String> placeholders) {
        this.method = method;
        name = Claim.requireName(placeholders.apply(locked.name()));
        if (name.contains("#{") || name.startsWith("#")) {
            throw new IllegalArgumentException("name is not an expression; put that part in key");
        }
        key = locked.key().isBlank() ? null : new KeyExpression(method, locked.key());
        interval = duration("atMostEvery", locked.atMostEvery(), placeholders);
        skips = locked.ifBusy() == Locked.IfBusy.SKIP || interval != null;
        Duration given = duration("patience", locked.patience(), placeholders);
        patience = given != null ? given : skips ? Duration.ZERO : DEFAULT_PATIENCE;
        if (interval != null && !patience.isZero()) {
            throw new IllegalArgumentException("atMostEvery skips a call whose lock is held; remove patience");
        }
        requireSupported(method, skips);
    }

    private static @Nullable Duration duration(String attribute, String text, UnaryOperator<String> placeholders) {
        return text.isEmpty() ? null : Option.duration(attribute, "", "").parse(placeholders.apply(text));
    }

    private static void requireSupported(Method method, boolean skips) {
        Class<?> result = method.getReturnType();
        if ((method.getModifiers() & (Modifier.PRIVATE | Modifier.STATIC | Modifier.FINAL)) != 0) {
            throw new IllegalArgumentException(
                    "a proxy cannot intercept a private, static or final method; remove that modifier");
        }
        if (KotlinDetector.isSuspendingFunction(method) || (!STAGES.contains(result) && isAsynchronous(result))) {
            throw new IllegalArgumentException(
                    "its work would run after the lock is released; return a CompletableFuture or a plain value");
        }
        if (skips && result != void.class && result != Optional.class) {
            throw new IllegalArgumentException("a skipped call has no result; return void or an Optional");
        }
    }

    private static boolean isAsynchronous(Class<?> type) {
        return Future.class.isAssignableFrom(type)
                || CompletionStage.class.isAssignableFrom(type)
                || Flow.Publisher.class.isAssignableFrom(type)
                || ReactiveAdapterRegistry.getSharedInstance().getAdapter(type) != null;
    }

    String name() {
        return name;
    }

    Duration patience() {
        return patience;
    }

    Optional<Duration> interval() {
        return Optional.ofNullable(interval);
    }

    boolean skips() {
        return skips;
    }

    boolean returnsStage() {
        return STAGES.contains(method.getReturnType());
    }

    @Nullable
    Object skippedResult() {
        return method.getReturnType() == Optional.class ? Optional.empty() : null;
    }

    /** The locks of one call, in the order in which {@link dev.mortise.lock.LockSet} acquires them. */
    List<String> lockNames(@Nullable Object[] arguments) {
        if (key == null) {
            return List.of(name);
        }
        try {
            List<String> names = key.keys(arguments).stream()
                    .map(text -> Claim.requireName(name + ":" + text))
                    .distinct()
                    .sorted()
                    .toList();
            if (names.size() > MOST_KEYS || (interval != null && names.size() != 1)) {
                throw new IllegalArgumentException("key has " + names.size() + " values, but may have "
                        + (interval != null ? "only one with atMostEvery" : "at most " + MOST_KEYS));
            }
            return names;
        } catch (IllegalArgumentException e) {
            throw new IllegalArgumentException(this + ": " + e.getMessage(), e);
        }
    }

    private static String describe(Method method) {
        return "@Locked on " + ClassUtils.getQualifiedMethodName(method);
    }

    @Override
    public String toString() {
        return describe(method);
    }
}
