package dev.mortise.lock.etcd;

import dev.mortise.lock.Seeds;
import dev.mortise.lock.Slow;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.LockTck;
import dev.mortise.lock.tck.Store;
import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/**
 * A mistake that is put into the protocol, and what of the kit finds it; see {@link Seeds}.
 */
@Slow("tests the kit, not the store")
class SeededBugTest {

    /** A late acquire then leaves a key on a lease that other claims keep alive. */
    @Test
    void acquireIgnoresItsTombstone() throws Exception {
        Seeds.assertFound(
                () -> LockTck.broken(new Mistaken(), "6.2", "6.4", "7.10").keySet());
    }

    /** The right store but for the mistake, with the one fault that lets it show. */
    private static final class Mistaken implements Store {
        private final EtcdStore right = new EtcdStore(EtcdServer.DEFAULT_ELECTIONS.toArray(new String[0]));

        @Override
        public LockBackend connect() {
            return connect(EtcdStore.CALL_TIMEOUT);
        }

        @Override
        public LockBackend connect(Duration callTimeout) {
            BackendContext context = BackendContext.of(System::nanoTime, callTimeout);
            Intercepted client = new Intercepted(right.addresses(), context);
            client.onTxn = request -> client.real.txn(request.toBuilder()
                    .clearCompare()
                    .addAllCompare(request.getCompareList().stream()
                            .filter(compare -> !compare.getKey().toStringUtf8().startsWith("mortise///"))
                            .toList())
                    .build());
            return client.backend;
        }

        @Override
        public void evict(String name) {
            right.evict(name);
        }

        @Override
        public Optional<Faults> faults() {
            return Optional.of(right.faults.only(Fault.REQUESTS_LATE));
        }

        @Override
        public void close() {
            right.close();
        }
    }
}
