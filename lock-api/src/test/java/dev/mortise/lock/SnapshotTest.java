package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.internal.Ids;
import java.lang.reflect.Field;
import java.security.Provider;
import java.security.SecureRandomSpi;
import java.security.Security;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

/** The restored copies of a JVM snapshot draw the same random bits, and have the same counter. */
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

    /** Puts the generator of ids back to its state in the snapshot. */
    private static void restore() throws ReflectiveOperationException {
        Field counter = Ids.class.getDeclaredField("COUNTER");
        counter.setAccessible(true);
        ((AtomicLong) counter.get(null)).set(0);
    }

    private static LockClient copy(InMemoryBackend store) throws ReflectiveOperationException {
        restore();
        return LockClient.builder(store).build();
    }

    public static void main(String[] arguments) throws Exception {
        Provider provider = new Provider("same", "1", "") {};
        provider.put("SecureRandom.same", SameBits.class.getName());
        Security.insertProviderAt(provider, 1);
        InMemoryBackend store = new InMemoryBackend();
        try (LockClient one = copy(store);
                Lease lease = one.lock("a").acquire();
                LockClient other = copy(store)) {
            System.out.println("second holder: " + other.lock("a").tryAcquire().isPresent());
            restore();
            Reservation first =
                    one.all("seat").tryReserve(Duration.ofMinutes(1)).orElseThrow();
            var _ = first.cancel();
            restore();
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
