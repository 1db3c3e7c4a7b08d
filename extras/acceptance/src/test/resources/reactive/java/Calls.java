package org.example;

import java.util.List;
import reactor.core.publisher.Mono;

/** The same methods return a {@code Mono} in {@link MonoCalls}, and suspend in {@code SuspendCalls}. Each runs the given work. */
public interface Calls {
    <T> Mono<T> plain(String key, Mono<T> work);

    <T> Mono<T> impatient(String key, Mono<T> work);

    <T> Mono<T> skipping(String key, Mono<T> work);

    <T> Mono<T> write(String key, Mono<T> work);

    <T> Mono<T> writeAlone(String key, Mono<T> work);

    <T> Mono<T> writeBlocking(String key, Mono<T> work);

    <T> Mono<T> read(String key, Mono<T> work);

    <T> Mono<T> limited(String key, Mono<T> work);

    <T> Mono<T> once(String key, Mono<T> work);

    <T> Mono<T> retried(String key, Mono<T> work);

    <T> Mono<T> retriedWithoutLock(String key, Mono<T> work);

    <T> Mono<T> cached(String key, Mono<T> work);

    <T> Mono<T> inTransaction(String key, Mono<T> work);

    <T> Mono<T> fenced(String key, Mono<T> work);

    <T> Mono<T> fencedAlone(String key, Mono<T> work);

    <T> Mono<T> brief(String key, Mono<T> work);

    <T> Mono<T> briefAndFenced(String key, Mono<T> work);

    <T> Mono<T> readOnly(String key, Mono<T> work);

    <T> Mono<T> inNewTransaction(String key, Mono<T> work);

    <T> Mono<T> inReadOnlyTransaction(String key, Mono<T> work);

    <T> Mono<T> inRetriedTransaction(String key, Mono<T> work);

    /** The tokens of the runs of a {@code @Scheduled} method. */
    List<Long> scheduledTokens();
}
