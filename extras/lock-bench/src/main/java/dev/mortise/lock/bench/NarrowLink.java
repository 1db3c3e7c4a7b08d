package dev.mortise.lock.bench;

import java.time.Duration;
import java.util.List;

/** A relay to some servers, in which the requests of all connections share one queue and one byte rate. Thread-safe. */
final class NarrowLink implements Bottleneck {
    private final List<DelayProxy> proxies;
    private long bytes;
    private double nanosPerByte;
    private long freeAt = System.nanoTime();

    /** The rate is unlimited until {@link #limitTo} is called. */
    NarrowLink(List<Integer> serverPorts) {
        proxies = serverPorts.stream()
                .map(port -> new DelayProxy(port, this::enqueue, length -> 0))
                .toList();
    }

    List<Integer> ports() {
        return proxies.stream().map(DelayProxy::port).toList();
    }

    synchronized long bytesSent() {
        return bytes;
    }

    synchronized void limitTo(double bytesPerSecond) {
        nanosPerByte = 1e9 / bytesPerSecond;
    }

    /** Returns the nanoseconds until the data has passed. */
    private synchronized long enqueue(int length) {
        bytes += length;
        long now = System.nanoTime();
        freeAt = now + Math.max(0, freeAt - now) + (long) (length * nanosPerByte);
        return freeAt - now;
    }

    @Override
    public synchronized void stall(Duration length) {
        freeAt = System.nanoTime() + length.toNanos();
    }

    @Override
    public void close() {
        proxies.forEach(DelayProxy::close);
    }
}
