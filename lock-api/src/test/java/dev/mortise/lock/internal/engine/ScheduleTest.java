package dev.mortise.lock.internal.engine;

import static dev.mortise.lock.internal.engine.SimulatedClient.holdOf;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockException;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.VirtualTime;
import dev.mortise.lock.VirtualTimeProperty;
import dev.mortise.lock.internal.Nanos;
import dev.mortise.lock.spi.Claim;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;

/**
 * Runs the engine under generated schedules of three clients and two names. Calls are lost, delayed, hung, refused or
 * get invalid responses; processes pause; claims are evicted; futures are cancelled; leases are handed over. The
 * engine's rules must hold after each step. A failure names its seed, which reproduces the schedule.
 */
class ScheduleTest extends VirtualTimeProperty {
    private static final int STEPS = 40;
    private static final String[] NAMES = {"a", "b"};
    private static final long[] WAITS = {1, 3, 10, 50, 150, 340, 700, 990, 1200, 2500};
    private static final Duration LEASE = Duration.ofSeconds(1);

    private int grants;
    private int losses;
    private int adoptions;
    private int turns;

    @Property(tries = 1_000, seed = "1")
    void noScheduleBreaksARule(@ForAll("seeds") long seed) {
        Schedule schedule = new Schedule(seed);
        try {
            schedule.run();
        } catch (RuntimeException | AssertionError e) {
            throw new AssertionError("seed " + seed + " after\n" + String.join("\n", schedule.log), e);
        }
        grants += schedule.leases.size();
        losses += schedule.losses();
        adoptions += schedule.adoptions;
        turns += schedule.turns();
    }

    @Override
    protected void assertCoverage(int tries) {
        assertThat(grants).isGreaterThan(tries);
        assertThat(losses).isGreaterThan(tries / 10);
        assertThat(adoptions).isGreaterThan(tries / 100);
        assertThat(turns).isGreaterThan(tries / 100);
    }

    private static final class Schedule {
        final SplittableRandom random;
        final VirtualTime world = new VirtualTime();
        final InMemoryBackend store = new InMemoryBackend(world);
        final List<SimulatedClient> clients = new ArrayList<>();
        final List<Wait> waits = new ArrayList<>();
        final List<Known> leases = new ArrayList<>();
        final List<Detached> tickets = new ArrayList<>();
        final List<String> log = new ArrayList<>();
        int adoptions;

        Schedule(long seed) {
            random = new SplittableRandom(seed);
            boolean fair = seed % 2 == 0;
            for (int i = 0; i < 3; i++) {
                clients.add(new SimulatedClient(i, world, fair ? TurnsTest.fair(store, false) : store));
            }
        }

        private record Detached(String name, String ticket, boolean bounded) {}

        /** An acquire in progress. */
        private final class Wait {
            final SimulatedClient client;
            final String name;
            final long asked = world.nanoTime();
            final long patience;
            final long largestToken;
            final CompletableFuture<Optional<Lease>> future;
            final boolean bounded;
            boolean disturbed;
            boolean evicted;

            Wait(SimulatedClient client, String name, Duration patience, LeaseOptions options) {
                this.client = client;
                this.name = name;
                this.patience = patience.toNanos();
                this.bounded = options.holdAtMost() != Nanos.FOREVER;
                this.disturbed = !client.fates.isEmpty() || client.isStopped();
                this.largestToken = leases.stream()
                        .filter(l -> l.lease.name().equals(name))
                        .mapToLong(l -> l.lease.token())
                        .max()
                        .orElse(0);
                this.future = client.engine.acquireAsync(name, options, this.patience);
            }
        }

        /** A lease that was handed to the user. */
        private static final class Known {
            final SimulatedClient client;
            final Lease lease;
            final boolean bounded;
            boolean over; // The lease was observed as no longer held.
            boolean evicted;
            boolean disturbed;
            boolean told;

            Known(SimulatedClient client, Lease lease, boolean bounded) {
                this.client = client;
                this.lease = lease;
                this.bounded = bounded;
                lease.onLoss(loss -> told = true);
            }

            /**
             * The result that {@code isHeld()} would give, computed without calling the process, which may be paused.
             */
            boolean counts(long now) {
                return holdOf(lease).state() == Hold.State.HELD
                        && now - holdOf(lease).end() < 0;
            }
        }

        int losses() {
            return (int) leases.stream()
                    .filter(l -> holdOf(l.lease).lossSignal().loss().isPresent())
                    .count();
        }

        /** The number of leases that were later turns of a claim. */
        int turns() {
            return leases.size()
                    - (int) leases.stream()
                            .map(l -> holdOf(l.lease).claim().owner())
                            .distinct()
                            .count();
        }

        void run() {
            for (int i = 0; i < STEPS; i++) {
                step();
                check();
            }
            quiesce();
        }

        private void step() {
            SimulatedClient client = clients.get(random.nextInt(clients.size()));
            String name = NAMES[random.nextInt(4) == 0 ? 1 : 0];
            int kind = random.nextInt(100);
            if (kind < 28) {
                if (!client.isStopped()) {
                    Duration patience =
                            Duration.ofMillis(random.nextInt(3) == 0 ? 0 : WAITS[random.nextInt(WAITS.length)]);
                    long most = random.nextInt(6) == 0 ? 1_500_000_000L : Nanos.FOREVER;
                    // Sometimes several waiters arrive together, so that they get turns of one claim.
                    for (int many = random.nextInt(5) == 0 ? 5 : 1; many > 0; many--) {
                        say("acquire " + client.number + " " + name + " patience " + patience + " most " + most);
                        waits.add(new Wait(client, name, patience, new LeaseOptions(LEASE, most)));
                    }
                }
            } else if (kind < 40) {
                for (int many = random.nextInt(5); many >= 0; many--) {
                    pick(client, name).ifPresent(known -> {
                        say("release " + client.number + " " + known.lease);
                        release(known);
                    });
                    advance(Duration.ofMillis(many == 0 ? 0 : WAITS[random.nextInt(3)]));
                }
            } else if (kind < 60) {
                advance(Duration.ofMillis(WAITS[random.nextInt(WAITS.length)]));
            } else if (kind < 66) {
                edge();
            } else if (kind < 80) {
                SimulatedClient.Fate[] all = SimulatedClient.Fate.values();
                int many = 1 + random.nextInt(3);
                for (int i = 0; i < many; i++) {
                    client.fates.add(all[random.nextInt(all.length)]);
                }
                say("fates " + client.number + " " + client.fates);
                disturb(client);
            } else if (kind < 85) {
                Duration time = Duration.ofMillis(WAITS[random.nextInt(WAITS.length)]);
                say("stop " + client.number + " for " + time);
                client.stop(time);
                disturb(client);
            } else if (kind < 89) {
                say("evict " + name);
                store.evict(name);
                leases.stream().filter(l -> l.lease.name().equals(name)).forEach(l -> l.evicted = true);
                // A pending acquire may have been granted already.
                waits.stream().filter(w -> w.name.equals(name)).forEach(w -> w.evicted = true);
            } else if (kind < 94) {
                if (!waits.isEmpty()) {
                    Wait wait = waits.get(random.nextInt(waits.size()));
                    if (!wait.client.isStopped()) {
                        say("cancel " + wait.client.number + " " + wait.name);
                        wait.future.cancel(true);
                    }
                }
            } else if (kind < 97) {
                pick(client, name).ifPresent(known -> {
                    if (!known.client.isStopped() && known.client.fates.isEmpty()) {
                        say("detach " + client.number + " " + known.lease);
                        try {
                            tickets.add(new Detached(known.lease.name(), known.lease.detach(), known.bounded));
                        } catch (LockException | IllegalStateException e) {
                            say("  refused: " + e.getMessage());
                        }
                    }
                });
            } else if (!tickets.isEmpty() && !client.isStopped()) {
                Detached ticket = tickets.get(random.nextInt(tickets.size()));
                say("adopt " + client.number + " " + ticket.name());
                // An adopt would wait forever for a backend that hangs.
                if (!client.fates.contains(SimulatedClient.Fate.HUNG)) {
                    try {
                        client.engine
                                .adopt(
                                        Ticket.parse(ticket.ticket()),
                                        new LeaseOptions(LEASE, Nanos.FOREVER),
                                        client.engine.context().newOwner())
                                .ifPresent(lease -> {
                                    adoptions++;
                                    took(client, lease, 0, null, ticket.bounded());
                                });
                    } catch (LockStoreException e) {
                        say("  unknown: " + e.getMessage());
                    } catch (AssertionError e) {
                        assertThat(e).hasMessage("a bug of the backend");
                    }
                }
            }
        }

        private void release(Known known) {
            known.client.engine.release(holdOf(known.lease), task -> world.schedule(Duration.ZERO, task));
        }

        private void say(String what) {
            log.add(world.nanoTime() / 1_000 + " us: " + what);
        }

        private void disturb(SimulatedClient client) {
            leases.stream().filter(l -> l.client == client).forEach(l -> l.disturbed = true);
            waits.stream().filter(w -> w.client == client).forEach(w -> w.disturbed = true);
        }

        private Optional<Known> pick(SimulatedClient client, String name) {
            return leases.stream()
                    .filter(l -> l.client == client && l.lease.name().equals(name) && l.counts(world.nanoTime()))
                    .findFirst();
        }

        /** Advances to within a few milliseconds of a holder's deadline, where timing bugs show. */
        private void edge() {
            long now = world.nanoTime();
            long end = leases.stream()
                    .filter(l -> l.counts(now))
                    .mapToLong(l -> holdOf(l.lease).end() - now)
                    .min()
                    .orElse(0);
            long to = end - 6_000_000 + random.nextInt(12) * 1_000_000L;
            if (to > 0) {
                advance(Duration.ofNanos(to));
            }
        }

        private void advance(Duration by) {
            // Small steps also catch a rule that is broken only briefly.
            say("advance " + by);
            long until = world.nanoTime() + by.toNanos();
            while (world.nanoTime() < until) {
                world.advance(Duration.ofNanos(Math.min(10_000_000, until - world.nanoTime())));
                check();
            }
        }

        private void took(SimulatedClient client, Lease lease, long largestBefore, Wait wait, boolean bounded) {
            Known known = new Known(client, lease, bounded);
            known.evicted = wait != null && wait.evicted;
            // A fault while the grant was in flight counts too.
            known.disturbed = !client.fates.isEmpty() || client.isStopped() || (wait != null && wait.disturbed);
            say("  " + client.number + " holds " + lease);
            assertThat(lease.token())
                    .as("a token is larger than all that were known at the call")
                    .isGreaterThan(largestBefore);
            for (Known other : leases) {
                if (other.lease.name().equals(lease.name())) {
                    assertThat(other.lease.token()).as("a token is unique").isNotEqualTo(lease.token());
                }
            }
            known.over = !known.counts(world.nanoTime());
            leases.add(known);
        }

        /** Avoids AssertJ, which is too slow for a million checks. */
        private void check() {
            long now = world.nanoTime();
            for (Wait wait : List.copyOf(waits)) {
                if (wait.future.isDone()) {
                    waits.remove(wait);
                    if (!wait.future.isCompletedExceptionally()) {
                        wait.future
                                .join()
                                .ifPresent(lease -> took(wait.client, lease, wait.largestToken, wait, wait.bounded));
                    }
                } else {
                    rule(
                            wait.disturbed
                                    || now - wait.asked
                                            <= wait.patience + SimulatedClient.CALL_TIMEOUT.toNanos() + 20_000_000,
                            "a wait ends within its patience and the call timeout",
                            wait.name);
                }
            }
            Map<String, Known> holders = new HashMap<>();
            for (Known known : leases) {
                boolean counts = known.counts(now);
                if (counts && !known.evicted) {
                    Known other = holders.put(known.lease.name(), known);
                    rule(other == null, "two holders at a time", known.lease);
                }
                rule(!known.over || !counts, "a lost lease does not come back", known.lease);
                known.over |= !counts;
                Hold.State state = holdOf(known.lease).state();
                rule(
                        known.client.isStopped() || now - holdOf(known.lease).end() <= 0 || state != Hold.State.HELD,
                        "a running process has noticed the end",
                        known.lease);
                rule(
                        known.disturbed || known.evicted || known.bounded || state != Hold.State.LOST,
                        "an undisturbed holder keeps its lease",
                        known.lease);
            }
            for (SimulatedClient client : clients) {
                rule(client.faults.isEmpty(), "what the engine may never do", client.faults);
            }
        }

        private static void rule(boolean holds, String what, Object whom) {
            if (!holds) {
                throw new AssertionError(what + ": " + whom);
            }
        }

        /** Ends the faults, releases all locks, and checks that nothing remains in the store or the engines. */
        private void quiesce() {
            say("quiesce");
            clients.forEach(client -> client.fates.clear());
            advance(Duration.ofSeconds(4));
            for (Known known : leases) {
                if (known.counts(world.nanoTime())) {
                    release(known);
                }
            }
            advance(Duration.ofMillis(20));
            waits.forEach(wait -> wait.future.cancel(true));
            advance(Duration.ofSeconds(6));
            for (Known known : leases) {
                assertThat(known.told)
                        .as("the holder was told of its loss: " + known.lease)
                        .isEqualTo(holdOf(known.lease).state() == Hold.State.LOST);
            }
            for (String name : NAMES) {
                assertThat(store.holder(name))
                        .as("nobody holds " + name + " in the store")
                        .isEmpty();
                Claim probe = Claim.of(name, "probe", LEASE);
                assertThat(store.acquire(probe, Duration.ZERO).grant()).isPresent();
            }
            advance(Duration.ofSeconds(10)); // Until the count of unacknowledged releases is logged.
            for (SimulatedClient client : clients) {
                assertThat(EngineContents.of(client.engine))
                        .isEqualTo("holds 0, lines 0, others 0, undos 0, heirs 0, alarms 0");
            }
        }
    }
}
