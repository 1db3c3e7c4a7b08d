package dev.mortise.lock.redlock;

import static dev.mortise.lock.redlock.Quorum.MILLI;

import dev.mortise.lock.redlock.Node.Memory;
import dev.mortise.lock.redlock.Node.Terms;
import org.jspecify.annotations.Nullable;

/** Readmits a server that has lost its data, with a token floor read from a quorum of the others. Thread-safe. */
final class Recovery {
    private final @Nullable Sighting[] sightings;
    private final Quorum quorum;
    private final Runnable onAllLost;

    Recovery(Quorum quorum, Runnable onAllLost) {
        this.quorum = quorum;
        this.onAllLost = onAllLost;
        sightings = new Sighting[quorum.size()];
    }

    /** A server's loss of memory, as this client knows it. */
    private static final class Sighting {
        private final String mark;
        private final long first;
        private boolean joining;
        private long tried;

        Sighting(String mark, long first) {
            this.mark = mark;
            this.first = first;
            this.tried = first;
        }
    }

    /**
     * The time after which no attempt can still count a vote from before the data loss. It runs on the client's
     * ticker, because a step of the server's clock could shorten it.
     */
    private long settling() {
        long attempt = quorum.terms().attemptMillis();
        return attempt * MILLI + Quorum.margin(attempt);
    }

    /** Handles a server's report of data loss. The server is readmitted after {@link #settling}. */
    void sighted(int node, String mark) {
        long now = quorum.now();
        Sighting sighting;
        synchronized (this) {
            sighting = sightings[node];
            if (sighting != null && sighting.mark.equals(mark)) {
                if (now - sighting.first < settling() || now - sighting.tried < quorum.nodeTimeout()) {
                    return;
                }
            } else {
                sighting = new Sighting(mark, now);
                sightings[node] = sighting;
            }
        }
        Sighting known = sighting;
        if (known.first == now) {
            Runnable unused = quorum.after(settling(), () -> join(node, known));
        } else {
            join(node, known);
        }
    }

    private void join(int node, Sighting sighting) {
        synchronized (this) {
            if (quorum.isClosed() || sightings[node] != sighting || sighting.joining) {
                return;
            }
            sighting.joining = true;
            sighting.tried = quorum.now();
        }
        // Every read is sent after the wait.
        quorum.then(quorum.memories(node, quorum.readers()), (found, failure) -> {
            if (found == null) {
                return; // memories() never fails.
            }
            long floor = 0;
            int remember = 0;
            int lost = 0;
            Terms common = null;
            boolean differ = false;
            for (Object each : found) {
                if (each instanceof Memory memory) {
                    Terms its = memory.terms();
                    if (memory.lost()) {
                        lost++;
                    } else if (its == null) {
                        differ = true;
                    } else {
                        remember++;
                        floor = Math.max(floor, memory.high());
                        differ |= common != null && !common.equals(its);
                        common = its;
                    }
                }
            }
            if (remember < quorum.readers() || differ || common == null) {
                synchronized (this) {
                    sighting.joining = false;
                }
                if (lost == quorum.size() - 1) {
                    onAllLost.run();
                }
                return;
            }
            Runnable late = quorum.after(quorum.nodeTimeout(), () -> {
                synchronized (this) {
                    sighting.joining = false;
                }
            });
            quorum.then(quorum.node(node).join(sighting.mark, common, floor, false), (joined, silence) -> {
                late.run();
                synchronized (this) {
                    sighting.joining = false;
                    if (joined != null && sightings[node] == sighting) {
                        sightings[node] = null;
                    }
                }
                if (joined != null && joined) {
                    quorum.log(quorum.node(node).name()
                            + " had lost its memory; it votes again within the longest lease of "
                            + quorum.terms().longestMillis() + " ms");
                }
            });
        });
    }
}
