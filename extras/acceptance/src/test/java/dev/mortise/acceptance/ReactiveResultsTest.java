package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Named.named;

import dev.mortise.lock.DistributedLock;
import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Once;
import dev.mortise.lock.Outcome;
import io.reactivex.rxjava3.core.Completable;
import io.reactivex.rxjava3.core.Flowable;
import io.reactivex.rxjava3.core.Maybe;
import io.reactivex.rxjava3.core.Observable;
import io.reactivex.rxjava3.core.Single;
import io.smallrye.mutiny.Multi;
import io.smallrye.mutiny.Uni;
import java.io.InputStream;
import java.net.http.HttpRequest.BodyPublishers;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** lock-api knows the reactive libraries only by the names of their classes, which a new version may change. */
class ReactiveResultsTest {
    @AutoClose
    private final LockClient client = LockClient.builder(new InMemoryBackend()).build();

    private final DistributedLock lock = client.lock("account");

    static Stream<Named<Object>> lazy() {
        return Stream.of(
                named("Mono.fromCallable", Mono.fromCallable(() -> 1)),
                named("Mono.defer", Mono.defer(() -> Mono.just(1))),
                named("Mono.just, mapped", Mono.just(1).map(one -> one + 1)),
                named("Flux.defer", Flux.defer(() -> Flux.just(1))),
                named("Flux.just, mapped", Flux.just(1).map(one -> one + 1)),
                named("Single.fromCallable", Single.fromCallable(() -> 1)),
                named("Single.just, mapped", Single.just(1).map(one -> one + 1)),
                named("Maybe.fromCallable", Maybe.fromCallable(() -> 1)),
                named("Completable.fromAction", Completable.fromAction(() -> {})),
                named("Observable.fromCallable", Observable.fromCallable(() -> 1)),
                named("Flowable.fromCallable", Flowable.fromCallable(() -> 1)),
                named("Uni of a supplier", Uni.createFrom().item(() -> 1)),
                named("Uni of an item, mapped", Uni.createFrom().item(1).map(one -> one + 1)),
                named("Multi of a supplier", Multi.createFrom().item(() -> 1)));
    }

    static Stream<Named<Object>> ready() {
        Exception failure = new Exception("declined");
        return Stream.of(
                named("Mono.just", Mono.just(1)),
                named("Mono.empty", Mono.empty()),
                named("Mono.error", Mono.error(failure)),
                named("Flux.just", Flux.just(1)),
                named("Flux.empty", Flux.empty()),
                named("Single.just", Single.just(1)),
                named("Single.error", Single.error(failure)),
                named("Maybe.just", Maybe.just(1)),
                named("Maybe.empty", Maybe.empty()),
                named("Completable.complete", Completable.complete()),
                named("Observable.just", Observable.just(1)),
                named("Flowable.just", Flowable.just(1)),
                named("Uni of an item", Uni.createFrom().item(1)),
                named("Uni of nothing", Uni.createFrom().voidItem()),
                named("Uni of a failure", Uni.createFrom().failure(failure)),
                named("BodyPublishers.ofString", BodyPublishers.ofString("receipt")),
                named("BodyPublishers.ofInputStream", BodyPublishers.ofInputStream(InputStream::nullInputStream)),
                named("BodyPublishers.noBody", BodyPublishers.noBody()));
    }

    @ParameterizedTest
    @MethodSource("lazy")
    void aResultWhoseWorkWouldStartAfterTheReleaseIsRefused(Object result) {
        assertThatThrownBy(() -> lock.call(lease -> result))
                .isInstanceOf(IllegalStateException.class)
                .hasMessageContainingAll("'account'", "callAsync");
        assertThat(client.holder("account")).isEmpty();
    }

    @ParameterizedTest
    @MethodSource("ready")
    void aResultWithoutWorkIsReturned(Object result) throws Exception {
        Object returned = lock.call(lease -> result);
        assertThat(returned).isSameAs(result);
    }

    @Test
    @SuppressWarnings("CheckReturnValue") // The dropped Mono is the subject.
    void onceDropsTheMonoOfItsBodyAndCountsAsDone() throws Exception {
        AtomicBoolean hasRun = new AtomicBoolean();
        Once event = client.once("event", Duration.ofHours(1));
        assertThat(event.run(_ -> Mono.fromRunnable(() -> hasRun.set(true)))).isEqualTo(Outcome.RAN);
        assertThat(event.run(_ -> hasRun.set(true))).isEqualTo(Outcome.ALREADY_DONE);
        assertThat(hasRun).isFalse();
    }

    @Test
    void theFutureOfALazyResultWorksUnderTheLock() throws Exception {
        assertThat(lock.callAsync(lease -> Mono.fromCallable(lease::isHeld).toFuture())
                        .get(1, TimeUnit.MINUTES))
                .isTrue();
    }
}
