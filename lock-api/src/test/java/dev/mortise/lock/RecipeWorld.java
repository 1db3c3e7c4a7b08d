package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.spi.LockBackend;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.LongConsumer;
import java.util.logging.Level;
import java.util.logging.Logger;

/** Four clients of one store in virtual time, whose requests take a while and can fail. */
final class RecipeWorld implements AutoCloseable {
    static final long LEASE_MILLIS = 2000;
    static final int CLIENTS = 4;

    private static final Set<String> LOCAL = Set.of("guarantees", "toString", "close", "detached");

    final VirtualTime time = new VirtualTime();
    final Actors actors = new Actors(time);
    final InMemoryBackend store = new InMemoryBackend(time);
    final SplittableRandom random;
    final List<LockClient> clients = new ArrayList<>();

    /** By client: whether none of its requests arrives, as after a crash or in a partition. */
    final boolean[] cutOff = new boolean[CLIENTS];

    /** The share of requests that are lost. The same share of responses is lost. */
    double lossRate;

    /** The share of responses after which the caller is paused for longer than a lease. */
    double pauseRate;

    int requests;

    RecipeWorld(long seed) {
        random = new SplittableRandom(seed);
        for (int i = 0; i < CLIENTS; i++) {
            clients.add(LockClient.builder(backendOf(i))
                    .time(time)
                    .workers(actors)
                    .lease(Duration.ofMillis(LEASE_MILLIS))
                    .label("client" + i)
                    .build());
        }
    }

    private LockBackend backendOf(int client) {
        return (LockBackend) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {LockBackend.class}, (proxy, method, arguments) -> {
                    if (LOCAL.contains(method.getName())) {
                        return method.invoke(store, arguments);
                    }
                    requests++;
                    delay(random.nextInt(4));
                    failIf(cutOff[client] || random.nextDouble() < lossRate);
                    Object response = method.invoke(store, arguments);
                    delay(random.nextDouble() < pauseRate ? 2 * LEASE_MILLIS : random.nextInt(4));
                    failIf(random.nextDouble() < lossRate);
                    return response;
                });
    }

    private void delay(long millis) {
        if (actors.isActor()) {
            actors.here().awaitUninterruptibly(actors.after(millis));
        }
    }

    private static void failIf(boolean lost) {
        if (lost) {
            throw LockStoreException.transientFailure("simulation", "no response", "retry", true, null);
        }
    }

    LockClient anyClient() {
        return clients.get(random.nextInt(CLIENTS));
    }

    long millis() {
        return time.nanoTime() / 1_000_000;
    }

    @Override
    public void close() {
        actors.stop();
    }

    /** A simulation proves something only if it fails on a wrong variant, and for the expected reason. */
    static void assertFound(String invariant, LongConsumer simulation) {
        Logger log = Logger.getLogger("dev.mortise.lock");
        Level level = log.getLevel();
        log.setLevel(Level.OFF);
        try {
            assertThatThrownBy(() -> {
                        for (long seed = 0; seed < 100; seed++) {
                            simulation.accept(seed);
                        }
                    })
                    .isInstanceOf(AssertionError.class)
                    .hasMessageContaining(invariant);
        } finally {
            log.setLevel(level);
        }
    }
}
