package dev.mortise.lock;

import dev.mortise.lock.spi.LockBackend;

/** The per-client parts that are built on top of the engine. */
record Recipes(Engine engine, Marks marks, Inspection inspection, ThreadHolds threadHolds, PermitQueues permitQueues) {
    Recipes(Engine engine, LockBackend backend) {
        this(
                engine,
                new Marks(engine, backend),
                new Inspection(engine, backend),
                new ThreadHolds(),
                new PermitQueues());
    }
}
