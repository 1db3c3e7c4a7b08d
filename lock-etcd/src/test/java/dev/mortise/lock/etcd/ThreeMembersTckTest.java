package dev.mortise.lock.etcd;

import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.StoreTck;

/**
 * Checks the rules of {@code docs/tck/spec.md} on three members, with clients on different members. The short run uses one.
 */
class ThreeMembersTckTest extends StoreTck {
    @Override
    protected Store store() {
        return isShortRun() ? new EtcdStore() : EtcdStore.three();
    }
}
