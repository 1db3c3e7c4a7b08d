package dev.mortise.lock.etcd;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.OwnClientStore;
import dev.mortise.lock.tck.testing.StoreTck;
import io.etcd.jetcd.Client;
import java.util.function.Consumer;

/** Runs the kit on {@link EtcdLocks#over}. */
@Thorough
class EtcdOverJetcdTckTest extends StoreTck {
    @Override
    protected Store store() {
        return new OwnClientStore<>(
                isShortRun() ? new EtcdStore() : EtcdStore.three(),
                "jetcd",
                EtcdStore.CALL_TIMEOUT,
                EtcdOverJetcdTckTest::connect);
    }

    private static LockBackend connect(EtcdStore store, BackendContext context, Consumer<Runnable> onClose) {
        String[] endpoints = store.addresses().stream()
                .map(address -> "http://127.0.0.1:" + address.port())
                .toArray(String[]::new);
        Client client = Client.builder()
                .endpoints(endpoints)
                .loadBalancerPolicy("round_robin")
                .build();
        onClose.accept(client::close);
        return EtcdLocks.over(client, StoredLayout.PREFIX, context);
    }
}
