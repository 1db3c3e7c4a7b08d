package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.Outcome;
import dev.mortise.lock.Thorough;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Moves one lock from Redis to etcd by the steps of {@code docs/spring/several-stores.md}. */
@Thorough
class MovedLockTest {
    @Test
    @Timeout(600)
    void theMovedLockWorksWithTheEpochAndTheStakesOfEveryMethod(@TempDir Path folder) throws Exception {
        try (LiveBackend redis = LiveBackend.start("redis");
                LiveBackend etcd = LiveBackend.start("etcd");
                Shop shop = new Shop(Shop.build(folder, "redis", "etcd"), "postgresql")) {
            List<String> added = SpringGuide.blocks(
                            "spring/several-stores.md", "Move one lock to a stronger store", "properties")
                    .getFirst()
                    .lines()
                    .map(line -> "--" + line.strip().replace("etcd://e1,e2,e3", etcd.uri()))
                    .toList();
            String cache = "--mortise.uri=" + redis.uri();
            String sure = added.get(0);
            String epoch = added.get(1);

            RunningJar old = shop.start(cache);
            assertThat(old.send("/deposits/42/100").join()).isEqualTo("balance 100");
            assertThat(old.send("/payments/1").join()).isEmpty();
            old.stop();

            RunningJar withoutEpoch = shop.start(cache, sure, "--spring.profiles.active=moved");
            assertThat(withoutEpoch.send("/deposits/42/1").join()).contains("StaleTokenException", "token-epoch=1");
            withoutEpoch.stop();

            assertThatThrownBy(() -> shop.start(cache, sure, epoch, "--spring.profiles.active=moved,missed"))
                    .hasMessageContainingAll("closeAccount", "stakes");

            RunningJar moved = shop.start(cache, sure, epoch, "--spring.profiles.active=moved");
            assertThat(moved.send("/deposits/42/10").join()).isEqualTo("balance 110");
            try (LockClient former = LockClient.connect(redis.uri())) {
                // The deposit does not need the lock in Redis any more, and the other locks are still there.
                former.lock("account:42")
                        .run(_ -> assertThat(moved.send("/deposits/42/10"))
                                .succeedsWithin(Duration.ofSeconds(20))
                                .isEqualTo("balance 120"));
                assertThat(moved.send("/payments/2").join()).isEmpty();
                assertThat(former.once("payment:2", Duration.ofDays(3)).run(_ -> {}))
                        .isEqualTo(Outcome.ALREADY_DONE);
            }
        }
    }
}
