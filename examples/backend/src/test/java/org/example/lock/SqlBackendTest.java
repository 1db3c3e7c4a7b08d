package org.example.lock;

import dev.mortise.lock.tck.LockTck;
import dev.mortise.lock.tck.Store;

/** Inherits one test for each rule of the TCK. */
class SqlBackendTest extends LockTck {
    @Override
    protected Store store() throws Exception {
        return H2Store.start();
    }
}
