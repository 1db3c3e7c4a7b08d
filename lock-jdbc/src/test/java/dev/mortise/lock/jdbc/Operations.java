package dev.mortise.lock.jdbc;

import static dev.mortise.lock.jdbc.TestStore.LEASE;
import static dev.mortise.lock.jdbc.TestStore.acquire;
import static dev.mortise.lock.jdbc.TestStore.claim;
import static dev.mortise.lock.jdbc.TestStore.granted;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import java.util.List;

/** Runs every operation of a backend, and checks its result. */
final class Operations {
    private Operations() {}

    static void runAll(LockBackend client) {
        runAll(client, () -> {});
    }

    static void runAll(LockBackend client, Runnable afterEach) {
        String name = "C:\\it's \"" + TestStore.owner() + "\"?";
        Grant grant = granted(client, claim(name));
        afterEach.run();
        assertThat(acquire(client, claim(name))).isEmpty();
        afterEach.run();
        assertThat(client.renew(List.of(grant)).live()).hasSize(1);
        afterEach.run();
        assertThat(client.renew(List.of(claim(name).granted(LEASE, 1, 0))).ended())
                .hasSize(1);
        afterEach.run();
        Grant heir = client.adopt(grant, claim(name)).orElseThrow();
        afterEach.run();
        assertThat(client.holder(name).orElseThrow().token()).isEqualTo(heir.token());
        afterEach.run();
        assertThat(client.holders(name, 10)).containsOnlyKeys(name);
        afterEach.run();
        Claim runner = claim(name);
        assertThat(client.advance(claim(name), 0, 5)).isEmpty();
        assertThat(client.advance(runner, 5, 7)).isEmpty();
        assertThat(client.advance(runner, 5, 7)).as("a retry").isEmpty();
        assertThat(client.advance(claim(name), 5, 7)).hasValue(7);
        afterEach.run();
        assertThat(client.release(heir.claim())).isTrue();
        afterEach.run();
        assertThat(client.release(heir.claim())).isFalse();
        afterEach.run();
    }
}
