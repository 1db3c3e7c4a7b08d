package dev.mortise.lock.etcd;

import dev.mortise.lock.Seeds;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.LockTck;
import dev.mortise.lock.tck.Store;
import java.time.Duration;
import org.junit.jupiter.api.Test;

/** Checks that the kit finds a deliberate bug in the protocol; see {@link Seeds}. */
@Thorough("tests the kit, not the store")
class SeededBugTest {

    /** The quarantine that follows must not be excused as that of a crashed holder. */
    @Test
    void releaseLeavesItsMarker() throws Exception {
        Seeds.assertFound(() -> LockTck.broken(new BuggyStore(), "2.4").keySet());
    }

    /** A store whose clients never delete a marker, and are otherwise correct. */
    private static final class BuggyStore implements Store {
        private final EtcdStore correct = new EtcdStore(EtcdServer.DEFAULT_ELECTIONS.toArray(new String[0]));

        @Override
        public LockBackend connect() {
            return connect(EtcdStore.CALL_TIMEOUT);
        }

        @Override
        public LockBackend connect(Duration callTimeout) {
            BackendContext context = BackendContext.of(System::nanoTime, callTimeout);
            Intercepted client = new Intercepted(correct.addresses(), context);
            client.onTxn = request -> client.real.txn(request.toBuilder()
                    .clearSuccess()
                    .addAllSuccess(request.getSuccessList().stream()
                            .filter(op -> !op.getRequestDeleteRange()
                                    .getKey()
                                    .toStringUtf8()
                                    .contains("0 marker/"))
                            .toList())
                    .build());
            return client.backend;
        }

        @Override
        public void evict(String name) {
            correct.evict(name);
        }

        @Override
        public void close() {
            correct.close();
        }
    }
}
