package dev.mortise.examples;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.testing.ServerProcess;
import org.junit.jupiter.api.Test;

@Thorough
class LeaderTest extends Programs {
    @Test
    void aFollowerSeesTheLeaderAndSucceedsItWhenItIsKilled() throws Exception {
        ServerProcess first = start(Leader.class, sqlite() + "&label=first", "--work", "200ms");
        long term = Long.parseLong(awaitOutput(first, "leading in term (\\d+)\n"));
        ServerProcess second = start(Leader.class, sqlite() + "&label=second", "--work", "200ms");
        awaitOutput(second, "the leader is first in term " + term + "\n");
        assertThat(second.log()).doesNotContain("leading");

        first.kill();

        assertThat(Long.parseLong(awaitOutput(second, "leading in term (\\d+)\n")))
                .isGreaterThan(term);
        awaitOutput(second, "the leader is second");
        assertThat(column("SELECT term FROM heartbeats ORDER BY rowid").stream()
                        .map(Long::valueOf)
                        .toList())
                .isSorted()
                .startsWith(term);
    }
}
