package dev.mortise.examples;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.etcd.EtcdServer;
import dev.mortise.lock.jdbc.PostgresServer;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.redlock.RedlockLocks;
import dev.mortise.lock.tck.testing.ServerProcess;
import dev.mortise.lock.zookeeper.ZooKeeperServer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The programs on the stores that their own tests do not use, and through their launcher. */
@Thorough("starts every kind of server, and builds the command line")
class EveryStoreTest extends Programs {
    private String uri(String kind) {
        return switch (kind) {
            case "redis" -> redis();
            case "postgresql" -> own(new PostgresServer()).url() + "?user=test";
            case "etcd" -> "etcd://127.0.0.1:" + own(new EtcdServer()).port();
            case "zookeeper" -> "zookeeper://" + own(new ZooKeeperServer()).connectString();
            default -> {
                String uri = Stream.generate(
                                () -> "127.0.0.1:" + own(new RedisServer()).port())
                        .limit(3)
                        .collect(Collectors.joining(",", "redlock://", ""));
                RedlockLocks.initialise(uri, Map.of());
                yield uri;
            }
        };
    }

    @ParameterizedTest
    @ValueSource(strings = {"redis", "redlock", "etcd", "zookeeper", "postgresql"})
    void eachProgramRuns(String kind) throws Exception {
        String store = uri(kind);
        awaitOutput(start(Auction.class, store, "--rounds", "1"), "bid 1 with token");
        awaitOutput(start(NightlyJob.class, store, "--rounds", "1", "--every", "1s"), "RAN ");
        awaitOutput(start(Leader.class, store), "leading in term");

        String bookings = url(start(Bookings.class, store), "bookings");
        assertThat(postWhile(RETRY, bookings + "/reserve/1/ride/ann")).isEqualTo("reserved");
        assertThat(postWhile(RETRY, bookings + "/complete/1/ride/ann")).isEqualTo("completed");

        if (kind.equals("redlock") || kind.equals("zookeeper")) {
            for (Class<?> program : List.of(Checkout.class, RideOffer.class, Webhook.class)) {
                awaitOutput(start(program, store), "error: .*without hand-over");
            }
            return;
        }
        ServerProcess checkout = start(Checkout.class, store);
        String order = post(url(checkout, "cart") + "/reserve/A1");
        assertThat(post(url(checkout, "cart") + "/address/" + order)).isEqualTo("saved");
        assertThat(post(url(checkout, "payment") + "/pay/" + order)).isEqualTo("paid");

        String dispatcher = url(start(RideOffer.class, store), "dispatcher");
        assertThat(post(dispatcher + "/accept/" + post(dispatcher + "/offer/1/ann")))
                .isEqualTo("accepted");

        String event = url(start(Webhook.class, store, "--work", "0"), "webhook") + "/events/1";
        assertThat(post(event)).isEqualTo("handled");
        assertThat(post(event)).isEqualTo("duplicate");
    }

    @Test
    void theLauncherStartsAProgramOnSqlite() throws Exception {
        Path output = data.resolve("output");
        Process run = new ProcessBuilder("../run", "auction", "--work=0", "--data", data.toString())
                .redirectErrorStream(true)
                .redirectOutput(output.toFile())
                .start();
        own(run::destroyForcibly);
        assertThat(run.waitFor(8, TimeUnit.MINUTES)).isTrue();
        assertThat(Files.readString(output)).contains("bid 5 with token");
        assertThat(run.exitValue()).isZero();
    }
}
