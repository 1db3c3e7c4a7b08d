package dev.mortise.lock.zookeeper.internal.connection;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.VirtualTimeProperty;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.junit.jupiter.api.Test;

/**
 * Checks {@link SessionProof} against a model of the servers, in virtual time. The leader pings every half tick, and
 * both it and the follower pause at random. Messages arrive in order, after random delays, and the client sends
 * requests at random times. The session must never end before its proved end.
 */
class SessionProofTest extends VirtualTimeProperty {
    private static final long HALF_TICK = 100;
    private static final long TIMEOUT = 1200;
    private static final int SEEDS = 3_000;

    private int extended;

    /** Messages in flight. They are delivered in sending order, and not before their arrival time. */
    private static final class Channel {
        private final List<long[]> items = new ArrayList<>();
        private long last;

        void send(long now, long delay, long kind, long value) {
            last = Math.max(last, now + delay);
            items.add(new long[] {last, kind, value});
        }

        long[] take(long now) {
            return !items.isEmpty() && items.get(0)[0] <= now ? items.remove(0) : null;
        }
    }

    private static final int PING = 0;
    private static final int WRITE = 1;
    private static final int READ = 2;

    /** A way to compute the session's end: the real proof, or a wrong one. */
    private interface Estimator {
        void answered(long sent, long at, boolean write);

        long end();
    }

    /** Returns how long before its proved end the session expired, or zero or less if it did not expire early. */
    private static long worst(long seed, boolean leaderPauses, Estimator estimator) {
        SplittableRandom random = new SplittableRandom(seed);
        Channel toFollower = new Channel();
        Channel toLeader = new Channel();
        Channel toClient = new Channel();
        List<Long> sentAt = new ArrayList<>();
        List<Boolean> writes = new ArrayList<>();
        long touchedAtLeader = 0;
        boolean touched = false;
        long nextPing = random.nextLong(HALF_TICK);
        long leaderWakes = 0;
        long followerWakes = 0;
        long promised = TIMEOUT;
        long worst = Long.MIN_VALUE;
        long spread = 1 + random.nextLong(250);
        long nextRequest = random.nextLong(50);
        long maxGap = 1 + random.nextLong(400);
        boolean cut = false;
        for (long now = 0; now < 12_000; now++) {
            // The client stops sending after 9 s, so that the session expires and tests the last proved deadline.
            if (now >= nextRequest && now < 9_000) {
                nextRequest = now + 1 + random.nextLong(maxGap);
                boolean write = random.nextInt(3) > 0;
                sentAt.add(now);
                writes.add(write);
                toFollower.send(now, random.nextLong(20), write ? WRITE : READ, -sentAt.size());
            }
            if (random.nextInt(700) == 0) {
                followerWakes = now + random.nextLong(900);
            }
            if (leaderPauses && random.nextInt(700) == 0) {
                leaderWakes = now + random.nextLong(900);
            }
            if (random.nextInt(2_000) == 0) {
                cut = !cut; // During a cut, messages between the servers have long delays.
            }
            if (now >= followerWakes) {
                // The follower handles the client's requests, which have negative numbers, and then the leader's
                // messages.
                for (long[] item = toFollower.take(now); item != null; item = toFollower.take(now)) {
                    if (item[2] < 0) {
                        touched = true;
                        if (item[1] == WRITE) {
                            toLeader.send(now, delay(random, spread, cut), WRITE, -item[2]);
                        } else {
                            toClient.send(now, random.nextLong(20), READ, -item[2]);
                        }
                    }
                }
                for (long[] item = fromLeader.take(now); item != null; item = fromLeader.take(now)) {
                    if (item[1] == PING) {
                        toLeader.send(now, delay(random, spread, cut), PING, touched ? 1 : 0);
                        touched = false;
                    } else {
                        toClient.send(now, random.nextLong(20), WRITE, item[2]);
                    }
                }
            }
            if (now >= leaderWakes) {
                if (now - touchedAtLeader >= TIMEOUT) {
                    // The session expires now, so its proved end must have passed.
                    fromLeader.items.clear();
                    return Math.max(worst, promised - now);
                }
                if (now >= nextPing) {
                    nextPing = now + HALF_TICK;
                    fromLeader.send(now, delay(random, spread, cut), PING, 0);
                }
                for (long[] item = toLeader.take(now); item != null; item = toLeader.take(now)) {
                    if (item[1] == PING) {
                        touchedAtLeader = item[2] == 1 ? now : touchedAtLeader;
                    } else {
                        fromLeader.send(now + 1, delay(random, spread, cut), WRITE, item[2]);
                    }
                }
            }
            for (long[] item = toClient.take(now); item != null; item = toClient.take(now)) {
                int number = (int) item[2] - 1;
                estimator.answered(sentAt.get(number), now, writes.get(number));
                promised = Math.max(promised, estimator.end());
            }
        }
        fromLeader.items.clear();
        return worst;
    }

    private static Channel fromLeader = new Channel();

    private static long delay(SplittableRandom random, long spread, boolean cut) {
        return 1 + random.nextLong(spread) + (cut ? random.nextLong(2_000) : 0);
    }

    private static long worstOf(java.util.function.Supplier<Estimator> estimators, boolean leaderPauses) {
        long worst = Long.MIN_VALUE;
        for (long seed = 0; seed < SEEDS; seed++) {
            fromLeader = new Channel();
            worst = Math.max(worst, worst(seed, leaderPauses, estimators.get()));
        }
        return worst;
    }

    private static Estimator proof() {
        SessionProof proof = new SessionProof(HALF_TICK + 5, 1);
        proof.opened(0, TIMEOUT);
        return new Estimator() {
            @Override
            public void answered(long sent, long at, boolean write) {
                proof.answered(sent, at, write);
            }

            @Override
            public long end() {
                return proof.end();
            }
        };
    }

    /** The proof also holds when the leader pauses, because it sends the overdue ping as soon as it resumes. */
    @Property(tries = 2 * SEEDS, seed = "1")
    void sessionNeverEndsBeforeItsProvedEnd(@ForAll("seeds") long seed, @ForAll boolean leaderPauses) {
        fromLeader = new Channel();
        Estimator proof = proof();
        assertThat(worst(seed, leaderPauses, proof)).isLessThanOrEqualTo(0);
        extended += proof.end() > TIMEOUT ? 1 : 0;
    }

    @Override
    protected void assertCoverage(int tries) {
        assertThat(extended).as("sessions whose proven end moved").isGreaterThan(tries / 10);
    }

    /** The model must expose a wrong proof that treats each successful write as restarting the session's timer. */
    @Test
    void aWriteAloneProvesNothing() {
        assertThat(worstOf(
                        () -> new Estimator() {
                            private long end = TIMEOUT;

                            @Override
                            public void answered(long sent, long at, boolean write) {
                                end = write ? Math.max(end, sent + TIMEOUT) : end;
                            }

                            @Override
                            public long end() {
                                return end;
                            }
                        },
                        false))
                .isPositive();
    }

    /** Two writes one ping interval apart are not enough, because the response to that ping may still be in flight. */
    @Test
    void twoWritesProveNothing() {
        assertThat(worstOf(
                        () -> new Estimator() {
                            private final List<long[]> answered = new ArrayList<>();
                            private long end = TIMEOUT;

                            @Override
                            public void answered(long sent, long at, boolean write) {
                                for (long[] each : answered) {
                                    if (write && each[1] <= sent - HALF_TICK - 5) {
                                        end = Math.max(end, each[0] + TIMEOUT);
                                    }
                                }
                                answered.add(new long[] {sent, at});
                            }

                            @Override
                            public long end() {
                                return end;
                            }
                        },
                        false))
                .isPositive();
    }

    @Test
    void newSessionCountsFromItsConnectionAttempt() {
        SessionProof proof = new SessionProof(100, 1);
        assertThat(proof.isOpened()).isFalse();
        proof.opened(-50, 1000);
        assertThat(proof.isOpened()).isTrue();
        assertThat(proof.end()).isEqualTo(950);
        proof.answered(0, 10, true);
        proof.answered(20, 30, true);
        assertThat(proof.end()).as("no ping's time has gone by").isEqualTo(950);
        proof.answered(110, 120, true);
        assertThat(proof.end()).as("nothing was sent behind the answer").isEqualTo(950);
        proof.answered(120, 130, false);
        assertThat(proof.end()).as("a read does not go that way").isEqualTo(950);
        proof.answered(130, 140, true);
        assertThat(proof.end()).isEqualTo(1000);
    }

    /** The ticker may start at any value, and may overflow. */
    @Test
    void tickerMayOverflow() {
        long start = Long.MAX_VALUE - 100;
        SessionProof proof = new SessionProof(100, 1);
        proof.opened(start - 50, 1000);
        proof.answered(start, start + 10, true);
        proof.answered(start + 110, start + 120, true);
        proof.answered(start + 130, start + 140, true);
        assertThat(proof.end()).isEqualTo(start + 1000);
    }

    @Test
    void shorterTimeoutWaitsForTheHoldersDeadline() {
        SessionProof proof = new SessionProof(100, 1);
        proof.opened(0, 40_000);
        assertThat(proof.recordLeaseStart(0, 20_000)).isZero();
        assertThat(proof.mayResume(19_999)).isFalse();
        assertThat(proof.mayResume(20_000)).isTrue();
        assertThat(proof.recordLeaseStart(10_000, 20_000))
                .as("a renewal that was already answered")
                .isZero();
        proof.resumed(14_000, 6_000);
        assertThat(proof.end()).isEqualTo(20_000);
    }

    @Test
    void secondHandleLowersTheTimeoutButDoesNotStopRenewals() {
        SessionProof proof = new SessionProof(100, 1);
        proof.opened(0, 40_000);
        proof.recordLeaseStart(0, 20_000);
        assertThat(proof.mayShorten(13_999, 6_000)).isFalse();
        assertThat(proof.mayShorten(14_000, 6_000)).isTrue();
        assertThat(proof.end()).isEqualTo(20_000);
        proof.answered(19_000, 19_010, true);
        proof.answered(19_110, 19_120, true);
        proof.answered(19_130, 19_140, true);
        assertThat(proof.recordLeaseStart(19_130, 3_000)).isEqualTo(19_130);
        assertThat(proof.end()).isEqualTo(25_000);
    }
}
