package dev.mortise.lock.etcd.internal.transport;

/** The keys from {@link #start}, inclusive, to {@link #end}, exclusive. */
public interface KeyRange {
    String start();

    String end();
}
