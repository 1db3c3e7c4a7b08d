package dev.mortise.lock.tck;

import dev.mortise.lock.spi.StoreEvent;

/**
 * A fault that the TCK injects into a store or its network through {@link Faults#begin}. Each fault is one case of an
 * event in {@link dev.mortise.lock.spi.Guarantees}. The TCK injects every fault in {@link Faults#possible}, whether or
 * not the backend declares that it survives the event.
 *
 * <p>A fault starts when {@code begin} returns, and ends when the result of {@code begin} is closed. From then on the
 * store must be healthy and respond.
 */
public enum Fault {
    /** All connections of all clients break at once; new connections work. This fault has no duration. */
    CONNECTIONS_BROKEN(StoreEvent.CONNECTION_LOSS),
    /** All traffic between clients and servers is dropped until the fault ends. Connections stay open meanwhile. */
    NETWORK_GONE(StoreEvent.CONNECTION_LOSS),
    /** Requests take effect, but their responses are lost. The affected connections break only when the fault ends. */
    REPLIES_LOST(StoreEvent.CONNECTION_LOSS),
    /**
     * Requests on existing connections are held back and delivered when the fault ends, even if the sender has given
     * up. Connections opened during the fault work.
     */
    REQUESTS_LATE(StoreEvent.CONNECTION_LOSS),
    /** All server processes are paused, as by SIGSTOP, until the fault ends. */
    SERVER_STOPPED(StoreEvent.CONNECTION_LOSS),
    /** All server processes are killed, and restart with their data when the fault ends. */
    SERVER_KILLED(StoreEvent.STORE_RESTART),
    /**
     * Like {@link #SERVER_KILLED}, but the server restarts without data. With several servers, enough of them lose
     * their data for the loss to be visible.
     */
    DATA_LOST(StoreEvent.RESTART_WITHOUT_DATA),
    /** Like {@link #SERVER_KILLED}, but the server restarts with a copy of its data from before the fault. */
    DATA_OLD(StoreEvent.RESTART_WITHOUT_DATA),
    /** The leader is killed, and restarts when the fault ends. Another server has taken over when the fault starts. */
    LEADER_KILLED(StoreEvent.FAILOVER),
    /**
     * The leader is partitioned from the other servers, but not from its connected clients. Another server has taken
     * over when the fault starts, and new clients find that server. The partition heals when the fault ends.
     */
    LEADER_CUT_OFF(StoreEvent.FAILOVER),
    /** The leader is paused, and resumes when the fault ends. Another server has taken over when the fault starts. */
    LEADER_STOPPED(StoreEvent.FAILOVER),
    /** As many servers are killed as the store tolerates. They restart when the fault ends. */
    MINORITY_KILLED(StoreEvent.MINORITY_LOSS),
    /**
     * As many followers as the store tolerates are partitioned from the other servers, but not from their connected
     * clients. The partition heals when the fault ends.
     */
    MINORITY_CUT_OFF(StoreEvent.MINORITY_LOSS),
    /** The wall clock of the store, or of one server, is set one hour ahead until the fault ends. */
    CLOCK_FORWARD(StoreEvent.STORE_CLOCK_STEP),
    /** The wall clock of the store, or of one server, is set one hour back until the fault ends. */
    CLOCK_BACK(StoreEvent.STORE_CLOCK_STEP);

    private final StoreEvent event;

    Fault(StoreEvent event) {
        this.event = event;
    }

    /** The event that this fault causes. */
    public StoreEvent event() {
        return event;
    }
}
