package dev.mortise.lock.mongodb;

import dev.mortise.lock.InCi;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.StoreTck;
import java.io.IOException;

/** Checks the rules of {@code docs/tck/spec.md} on three members. */
@Thorough
@InCi("the kit's short run on MongoDB")
class ReplicaSetTckTest extends StoreTck {
    @Override
    protected Store store() throws IOException {
        return new ReplicaSetStore(new ReplicaSet());
    }
}
