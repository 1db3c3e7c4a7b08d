package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.cli.store.ReadRetries;
import dev.mortise.lock.cli.store.Store;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.tck.TcpProxy;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;
import picocli.CommandLine.ParseResult;

/** A short lease in the store's URI must not make the reading commands give up after one slow response. */
@Thorough
class ReadRetriesTest extends CommandTest {
    private static final String NAME = "wanted";

    private final AtomicInteger reads = new AtomicInteger();

    /** Runs the command while the first {@code lost} requests for the lock get no response. */
    private Mortise endsAfterLosing(int lost, int code, String verb) throws Exception {
        long start = System.nanoTime();
        try (RedisServer server = new RedisServer();
                TcpProxy proxy = new TcpProxy(server.port())) {
            // This only observes the requests. Returning true would reset the connection and fail the read without a
            // timeout.
            proxy.loseReplyTo(request -> {
                if (request.contains(NAME) && reads.incrementAndGet() <= lost) {
                    proxy.dropSilently(start);
                }
                return false;
            });
            return ends(code, verb, NAME, "-s", "redis://127.0.0.1:" + proxy.port() + "?lease=4s");
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"status", "list", "break", "mark"})
    void readThatTimesOutIsRetried(String verb) throws Exception {
        endsAfterLosing(1, 0, verb);
        assertThat(reads).hasValueGreaterThan(1);
    }

    @Test
    void silentStoreStillFails() throws Exception {
        assertThat(endsAfterLosing(Integer.MAX_VALUE, 69, "status").err()).contains("read the holder of " + NAME);
    }

    @ParameterizedTest
    @CsvSource({"call-timeout=1s, true", "lease=1s, false"})
    void explicitTimeoutOrPermanentFailureIsNotRetried(String option, boolean isTransient) throws Exception {
        ParseResult parsed = new CommandLine(Commands.mortise())
                .parseArgs("status", NAME, "-o", option)
                .subcommand();
        ReadRetries retries = new ReadRetries(Store.of("redis://127.0.0.1:1", parsed));
        LockStoreException failure = isTransient
                ? LockStoreException.transientFailure("store", "read: timeout", "retry", false, null)
                : LockStoreException.permanentFailure("store", "read: denied", "log in", false, null);
        assertThatThrownBy(() -> retries.read(() -> {
                    reads.incrementAndGet();
                    throw failure;
                }))
                .isSameAs(failure);
        assertThat(reads).hasValue(1);
    }
}
