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
    /**
     * A lease goes back to the pool although an acquire that puts a key on it may still be on its way. When that arrives, the
     * key is on a lease that is kept alive, for nobody.
     */
    @Test
    void aLeaseInDoubtIsUsedAgain() throws Exception {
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
            Wire wire =
                    new GrpcWire(new Connections("etcd://mistaken", right.addresses(), null, null, null, callTimeout));
            LeasePool pool = new LeasePool(wire, context::nanoTime) {
                @Override
                boolean takesBack(Lease lease, boolean sure) {
                    return super.takesBack(lease, true);
                }
            };
            return new EtcdBackend(wire, StoredLayout.PREFIX, context, pool).opened();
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
