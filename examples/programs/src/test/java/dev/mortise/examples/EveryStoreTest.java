package dev.mortise.examples;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Slow;
import dev.mortise.lock.etcd.EtcdServer;
import dev.mortise.lock.jdbc.PostgresServer;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.redlock.RedlockLocks;
import dev.mortise.lock.tck.testing.ServerProcess;
import dev.mortise.lock.zookeeper.ZooKeeperServer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The programs on the stores that their own tests do not use, and through their launcher. */
@Slow("starts every kind of server, and builds the command line")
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
        awaitOutput(start(RideOffer.class, store, "--rides", "1"), "driver/1 accepted ride/1");
        awaitOutput(start(NightlyJob.class, store, "--rounds", "1", "--every", "1s"), "finished ");
        awaitOutput(start(Leader.class, store), "leading in term");

        ServerProcess checkout = start(Checkout.class, store);
        if (kind.equals("redlock") || kind.equals("zookeeper")) {
            awaitOutput(checkout, "error: .*without hand-over");
            return;
        }
        String cart = awaitOutput(checkout, "cart listens on (\\S+)\n");
        String order = CheckoutTest.send("POST", cart + "/reserve/A1");
        assertThat(CheckoutTest.send("POST", cart + "/address/" + order)).isEqualTo("saved");
        assertThat(CheckoutTest.send("POST", awaitOutput(checkout, "payment listens on (\\S+)\n") + "/pay/" + order))
                .isEqualTo("paid");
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
