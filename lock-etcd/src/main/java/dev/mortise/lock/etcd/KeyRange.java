package dev.mortise.lock.etcd;

/** The keys from {@link #start}, inclusive, to {@link #end}, exclusive. */
interface KeyRange {
    String start();

    String end();
}
