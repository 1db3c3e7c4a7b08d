package dev.mortise.lock.spring.internal.call;

import dev.mortise.lock.LeaseLostException;
import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.internal.concurrent.Threads;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import java.util.stream.BaseStream;
import java.util.stream.DoubleStream;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Keeps a method's lock for the work that its result stands for. */
final class Results {
    private Results() {}

    /** Runs a stream's pipeline now, because its caller would run it after the release. */
    static @Nullable Object evaluated(@Nullable Object result, Class<?> declared) {
        if (result == null
                || !declared.getPackageName().equals("java.util.stream")
                || !(result instanceof BaseStream<?, ?> lazy)) {
            return result;
        }
        try (lazy) {
            if (lazy instanceof IntStream numbers) {
                return IntStream.of(numbers.toArray());
            }
            if (lazy instanceof LongStream numbers) {
                return LongStream.of(numbers.toArray());
            }
            if (lazy instanceof DoubleStream numbers) {
                return DoubleStream.of(numbers.toArray());
            }
            return ((Stream<?>) lazy).toList().stream();
        }
    }

    /** A plain future has no callbacks, so a thread waits for it. At the limit, {@code ensureHeld} fails the stage. */
    static Optional<CompletionStage<?>> stageOf(@Nullable Object result, Deadline limit, Runnable ensureHeld) {
        if (result instanceof CompletionStage<?> stage) {
            return Optional.of(stage);
        }
        if (!(result instanceof Future<?> future) || future.isDone()) {
            return Optional.empty();
        }
        CompletableFuture<@Nullable Object> stage = new CompletableFuture<>();
        Threads.factory("mortise-future")
                .newThread(() -> {
                    try {
                        try {
                            stage.complete(future.get(limit.left(), TimeUnit.NANOSECONDS));
                        } catch (TimeoutException e) {
                            ensureHeld.run();
                            stage.complete(future.get());
                        }
                    } catch (ExecutionException e) {
                        stage.completeExceptionally(Objects.requireNonNullElse(e.getCause(), e));
                    } catch (InterruptedException | RuntimeException e) {
                        stage.completeExceptionally(e);
                    }
                })
                .start();
        return Optional.of(stage);
    }

    /** A new future, because cancelling a dependent stage would skip the release. */
    static CompletableFuture<@Nullable Object> releasedAfter(
            CompletionStage<?> stage, Supplier<Optional<LeaseLostException>> release) {
        CompletableFuture<@Nullable Object> released = new CompletableFuture<>();
        stage.whenComplete((value, failure) -> {
            Optional<LeaseLostException> lost = release.get();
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
}
