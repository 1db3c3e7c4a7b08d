package dev.mortise.lock;

import java.util.HashMap;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;

/** The threads of one client that wait for permits, by name. Only the head of a queue scans the store. */
final class PermitQueues {
    /** One name's queue. */
    static final class Queue {
        private final ReentrantLock head = new ReentrantLock(true);

        /** Guarded by the monitor of {@link PermitQueues}. */
        private int members;

        /** Guarded by {@link #head}. Shared, so that each waiter does not sit out an outage limit of its own. */
        private OptionalLong failingSince = OptionalLong.empty();

        boolean awaitHead(long nanos) throws InterruptedException {
            return head.tryLock(nanos, TimeUnit.NANOSECONDS);
        }

        void leaveHead() {
            head.unlock();
        }

        /** Records a failed scan, and returns the start of the outage. */
        long failed(long now) {
            failingSince = OptionalLong.of(failingSince.orElse(now));
            return failingSince.getAsLong();
        }

        void responded() {
            failingSince = OptionalLong.empty();
        }
    }

    private final Map<String, Queue> queues = new HashMap<>();

    synchronized Queue join(String name) {
        Queue queue = queues.computeIfAbsent(name, unused -> new Queue());
        queue.members++;
        return queue;
    }

    synchronized void leave(String name) {
        queues.computeIfPresent(name, (unused, queue) -> --queue.members == 0 ? null : queue);
    }
}
