package org.example;

import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.spring.ReactiveLease;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.springframework.context.ApplicationContext;
import org.springframework.r2dbc.core.DatabaseClient;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** What a case needs. Each has an instance and a key of its own. */
public abstract class Case {
    static final Duration PATIENCE = Duration.ofSeconds(20);

    public final ApplicationContext context;
    public final String key;
    public final LockClient locks;
    final DatabaseClient database;

    /** Work that waits until the case opens it. */
    public static final class Gate {
        private final CompletableFuture<Void> reached = new CompletableFuture<>();
        private final CompletableFuture<String> opened = new CompletableFuture<>();

        public Mono<String> pass() {
            return Mono.fromRunnable(() -> reached.complete(null)).then(Mono.fromFuture(opened, true));
        }

        public boolean isReached() {
            return reached.isDone();
        }

        public Mono<String> reached() {
            return Mono.fromFuture(reached, true).thenReturn("reached");
        }

        public void awaitWork() {
            result(reached);
        }

        public void open() {
            opened.complete("passed");
        }
    }

    protected Case(ApplicationContext context, String key) {
        this.context = context;
        this.key = key;
        locks = context.getBean(LockClient.class);
        database = context.getBean(DatabaseClient.class);
    }

    public static <T> T result(Mono<T> call) {
        return call.block(PATIENCE);
    }

    public static <T> T result(CompletableFuture<T> call) {
        return call.copy().orTimeout(PATIENCE.toSeconds(), TimeUnit.SECONDS).join();
    }

    public static void until(Callable<Boolean> condition) {
        await().atMost(PATIENCE).pollInterval(Duration.ofMillis(10)).until(condition);
    }

    /** Fails if the condition does not stay true for a while. */
    public static void stays(Callable<Boolean> condition) {
        await().pollInterval(Duration.ofMillis(10)).during(Duration.ofMillis(200)).failFast(() -> !condition.call()).until(condition);
    }

    public Mono<Long> insert() {
        return database.sql("INSERT INTO entry VALUES (:key)").bind("key", key).fetch().rowsUpdated();
    }

    public Mono<Long> count() {
        return database.sql("SELECT count(*) FROM entry WHERE name = :key").bind("key", key).mapValue(Long.class).one();
    }

    public long committed() {
        return result(count());
    }

    public Mono<Long> balance() {
        return database.sql("SELECT balance FROM account WHERE id = :key").bind("key", key).mapValue(Long.class).one().defaultIfEmpty(0L);
    }

    /** Reads the balance, waits for the step, and writes the sum. It loses any deposit that commits in between. */
    public Mono<Long> deposit(long amount, Mono<?> step) {
        return balance().map(balance -> balance + amount).delayUntil(_ -> step).delayUntil(sum -> database
                .sql("INSERT INTO account VALUES (:key, :sum) ON CONFLICT (id) DO UPDATE SET balance = excluded.balance")
                .bind("key", key)
                .bind("sum", sum)
                .then());
    }

    public boolean isHeld() {
        return locks.holder("work:" + key).isPresent();
    }

    public Lease hold() throws InterruptedException {
        return locks.lock("work:" + key).acquire();
    }

    public static Mono<Long> token() {
        return ReactiveLease.get().map(Lease::token);
    }

    /** Ends the current method's lease as an operator would, and waits until its holder knows. */
    public Mono<Lease> loseLease() {
        return ReactiveLease.get().publishOn(Schedulers.boundedElastic()).doOnNext(lease -> {
            try (LockClient operator = LockClient.connect(context.getEnvironment().getProperty("mortise.uri"))) {
                operator.revoke(lease.name(), operator.holder(lease.name()).orElseThrow().owner()).orElseThrow();
            }
            until(() -> !lease.isHeld());
        });
    }
}
