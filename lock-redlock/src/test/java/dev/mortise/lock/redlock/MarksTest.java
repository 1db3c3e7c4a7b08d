package dev.mortise.lock.redlock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.LockBackend;
import java.time.Duration;
import java.util.OptionalLong;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests marks on servers that disagree. The kit covers servers that keep their data. */
@Thorough
class MarksTest {
    private static final String KEY = StoredLayout.mark("job");

    private final Deployment three = Deployment.threeDurable();
    private final LockBackend client = three.client();

    @AfterEach
    void close() {
        three.close();
    }

    private OptionalLong advance(long from, long to) {
        return client.advance(Claim.of("job", UUID.randomUUID().toString(), Duration.ofSeconds(1)), from, to);
    }

    /**
     * One server that still has the mark vetoes the advance, and the refused call does not change the lagging servers.
     */
    @Test
    void oneServerKeepsTheMark() {
        assertThat(advance(9, 10)).isEmpty();
        three.servers.subList(0, 2).forEach(server -> server.ask("FLUSHALL"));
        assertThat(advance(9, 20)).hasValue(10);
        assertThat(three.servers.get(0).ask("EXISTS", KEY)).isEqualTo(0L);
        assertThat(advance(10, 11)).isEmpty();
        assertThat(three.servers)
                .allSatisfy(
                        server -> assertThat((String) server.ask("GET", KEY)).startsWith("11 "));
    }

    /** This is the documented limit: if no server with the mark responds, the same advance succeeds again. */
    @Test
    void markIsLostWithItsLastServer() {
        assertThat(advance(9, 10)).isEmpty();
        three.servers.subList(0, 2).forEach(server -> server.ask("FLUSHALL"));
        three.servers.get(2).kill();
        assertThat(advance(9, 10)).isEmpty();
    }

    @Test
    void pausedMinorityDoesNotStopAnAdvance() {
        RedisServer paused = three.servers.get(0);
        paused.signal("STOP");
        try {
            assertThat(advance(9, 10)).isEmpty();
            assertThat(advance(9, 10)).hasValue(10);
        } finally {
            paused.signal("CONT");
        }
    }

    /** A server that misses a reset brings the old mark back, so the reset must not report success. */
    @Test
    void resetNeedsEveryServer() {
        assertThat(advance(9, 10)).isEmpty();
        three.servers.get(0).kill();
        assertThatThrownBy(() -> advance(Long.MAX_VALUE, 1))
                .isInstanceOf(LockStoreException.class)
                .hasMessageContaining("only 2 of 3 servers confirmed the reset");
        three.servers.get(0).start();
        await().until(() -> advance(-1, 1).equals(OptionalLong.of(10)));
        assertThat(advance(Long.MAX_VALUE, 1)).isEmpty();
        assertThat(advance(-1, 1)).hasValue(1);
    }
}
