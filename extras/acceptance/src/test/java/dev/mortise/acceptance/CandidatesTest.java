package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Election;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Thorough;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The replacement for Curator's {@code LeaderLatch} in {@code docs/other-libraries.md}. */
@Thorough
class CandidatesTest {
    @ParameterizedTest
    @ValueSource(strings = {"zookeeper", "redis"})
    void candidatesThatLeadTheirOwnNamesCanBeListed(String kind) throws Exception {
        try (LiveBackend store = LiveBackend.start(kind);
                LockClient first = LockClient.connect(store.uri(), Map.of("label", "a"));
                LockClient second = LockClient.connect(store.uri(), Map.of("label", "b"));
                Election _ = announce(second, "b");
                Election leader = first.lock("leader").elect(lease -> {}, lease -> {})) {
            await().until(() -> leader.lease().isPresent());
            try (Election _ = announce(first, "a");
                    Election standby = second.lock("leader").elect(lease -> {}, lease -> {})) {
                await().until(() -> candidates(second).equals(Set.of("candidates/a", "candidates/b")));
                assertThat(standby.lease()).isEmpty();
                assertThat(standby.leader().orElseThrow().label()).contains("a");
            }
            await().until(() -> candidates(second).equals(Set.of("candidates/b")));
        }
    }

    private static Election announce(LockClient locks, String id) {
        Election presence = locks.lock("candidates/" + id).elect(lease -> {}, lease -> {});
        return presence;
    }

    private static Set<String> candidates(LockClient locks) {
        // In any process:
        Set<String> candidates = locks.holders("candidates/", 100).keySet();
        return candidates;
    }
}
