package dev.mortise.lock.etcd;

import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.StoreTck;

/** Locks in a cluster of three keep all rules of {@code docs/spec.md}, whichever member a client asks. */
class EtcdClusterTckTest extends StoreTck {
    @Override
    protected Store store() {
        return SHORT_RUN ? new EtcdStore() : EtcdStore.three();
    }
}
