package dev.mortise.lock;

/**
 * Receives a client's events, for metrics, tracing and logs. Events are delivered in order and one at a time per
 * client, on a thread that no lock depends on, so a slow listener delays no lock. When 10,000 events are pending,
 * further ones are dropped and their number is logged. An exception from a listener is logged.
 */
@FunctionalInterface
public interface LockListener {
    void onEvent(LockEvent event);
}
