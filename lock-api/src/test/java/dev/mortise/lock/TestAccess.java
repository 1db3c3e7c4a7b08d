package dev.mortise.lock;

import dev.mortise.lock.internal.engine.ApiAccess;
import java.util.Optional;

/** This package's hidden members, for the tests of the internal packages. */
public final class TestAccess {
    public static final ApiAccess API = new ApiBridge();

    private TestAccess() {}

    public static Optional<Loss> lossOf(Lease lease) {
        return lease.control().loss();
    }

    public static String contents(LockClient client) {
        return client.contents();
    }

    public static int waiting(LockClient client, String name) {
        return client.waiting(name);
    }
}
