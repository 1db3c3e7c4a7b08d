package dev.mortise.lock.etcd;

import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.StoreTck;
import java.util.Set;

/** Locks in a cluster of three keep all rules of {@code docs/spec.md}, whichever member a client asks. */
class EtcdClusterTckTest extends StoreTck {
    @Override
    protected Store store() {
        return EtcdStore.three();
    }

    @Override
    protected Set<String> toleratedFailures() {
        return Set.of();
    }
}
