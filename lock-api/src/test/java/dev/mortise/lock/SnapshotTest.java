package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;

import java.security.Provider;
import java.security.SecureRandomSpi;
import java.security.Security;
import java.time.Duration;
import org.junit.jupiter.api.Test;

/** The restored copies of a JVM snapshot can draw the same random bits. */
class SnapshotTest {
    /** Always returns zeros, so any two clients stand for two copies. */
    public static final class SameBits extends SecureRandomSpi {
        @Override
        protected void engineSetSeed(byte[] seed) {}

        @Override
        protected void engineNextBytes(byte[] bytes) {}

        @Override
        protected byte[] engineGenerateSeed(int length) {
            return new byte[length];
        }
    }

    public static void main(String[] arguments) throws InterruptedException {
        Provider provider = new Provider("same", "1", "") {};
        provider.put("SecureRandom.same", SameBits.class.getName());
        Security.insertProviderAt(provider, 1);
        InMemoryBackend store = new InMemoryBackend();
        try (LockClient one = LockClient.builder(store).build();
                LockClient other = LockClient.builder(store).build();
                Lease lease = one.lock("a").acquire()) {
            System.out.println("second holder: " + other.lock("a").tryAcquire().isPresent());
            Reservation first =
                    one.all("seat").tryReserve(Duration.ofMinutes(1)).orElseThrow();
            Object unused = first.cancel();
            Reservation second =
                    other.all("seat").tryReserve(Duration.ofMinutes(1)).orElseThrow();
            System.out.println("same reservation: " + first.id().equals(second.id()));
        }
    }

    @Test
    void twoCopiesExcludeEachOther() throws Exception {
        try (ChildJvm copies = ChildJvm.start(SnapshotTest.class)) {
            assertThat(copies.rest()).contains("second holder: false", "same reservation: false");
        }
    }
}
