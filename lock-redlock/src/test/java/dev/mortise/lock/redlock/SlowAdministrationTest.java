package dev.mortise.lock.redlock;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.spi.StoreUri;
import java.time.Duration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** The operator's commands accept responses that are too late for an acquire. */
@Thorough
class SlowAdministrationTest {
    private final Deployment three = new Deployment(3).option("attempt", "200ms");

    @AfterEach
    void stop() {
        three.close();
    }

    @Test
    void initialiseWaitsForSlowServers() {
        assertThat(slow(three.text()).initialise()).hasSize(3);
        assertThat(three.servers).allMatch(Deployment::votes);
    }

    @Test
    void replaceWaitsForSlowServers() {
        three.initialise();
        RedisServer added = new RedisServer();
        three.add(added);
        assertThat(slow(three.text(1, 2, 3)).replace())
                .singleElement()
                .asString()
                .contains("is a member", "is retired");
        assertThat(Deployment.hasState(added)).isTrue();
    }

    private Opening slow(String uri) {
        three.proxies.forEach(proxy -> proxy.delayReplies(Duration.ofMillis(200)));
        return Opening.of(StoreUri.parse(uri, three.options()), Deployment.context(Duration.ofSeconds(10)));
    }
}
