package dev.mortise.lock.redlock.internal.protocol;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.internal.call.Effect;
import dev.mortise.lock.redlock.internal.protocol.Node.Admission;
import dev.mortise.lock.redlock.internal.protocol.Node.Roster;
import dev.mortise.lock.redlock.internal.protocol.Node.ServerState;
import dev.mortise.lock.redlock.internal.protocol.Node.Terms;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.PriorityQueue;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import org.junit.jupiter.api.Test;

/**
 * Searches all sequences of maintenance steps, up to a length, for two majorities that share no server. Servers A, B
 * and C are the members, and D replaces C. The clients are the real {@link Protocol}, with the old list or the new one.
 *
 * <p>A server's step takes no time. After a client's step, all waits run out; {@link SimulationTest} covers other
 * timings.
 */
class MembershipSearchTest {
    private static final int DEPTH = Integer.getInteger(
            "mortise.redlock.depth", 4 + Math.min(2, Integer.getInteger("mortise.simulation.scale", 1) / 4));
    private static final Terms TERMS = new Terms(400, 1000);
    private static final long LEASE_MICROS = TERMS.longestMillis() * 1000;
    private static final String OLD = "a,b,c";
    private static final String NEW = "a,b,d";

    /** The majorities that can be disjoint. Each is listed next to the one with which it shares no server. */
    private static final List<String> PAIRS = List.of("ac", "bd", "bc", "ad");

    private record Step(String name, Consumer<World> action) {}

    /** A client's network faults: it cannot reach some servers, and its writes to others arrive late or never. */
    private record Network(String cut, String slow, int promptWrites) {}

    private record Write(char server, String kind, Roster roster, Predicate<ModelServer> call) {}

    private record Timer(long at, long number, Runnable work) {}

    @Test
    void disjointMajoritiesNeverVoteWithinOneLease() {
        List<Step> steps = steps();
        Set<String> seen = new HashSet<>();
        List<World> level = List.of(new World());
        boolean replaced = false;
        for (int depth = 1; depth <= DEPTH; depth++) {
            List<World> next = new ArrayList<>();
            for (World before : level) {
                for (Step step : steps) {
                    World world = new World(before, step.name());
                    step.action().accept(world);
                    assertThat(world.split).as(world.history).isFalse();
                    replaced |= world.canGrant("bd");
                    if (seen.add(world.signature())) {
                        next.add(world);
                    }
                }
            }
            level = next;
        }
        System.out.println("membership search: " + seen.size() + " states within " + DEPTH + " steps");
        assertThat(replaced).isTrue();
    }

    private static List<Step> steps() {
        List<Step> steps = new ArrayList<>();
        for (String servers : List.of("a", "b", "c", "d", "ab")) {
            steps.add(new Step("restart " + servers, world -> world.restart(servers, true)));
            steps.add(new Step("wipe " + servers, world -> world.restart(servers, false)));
        }
        for (String list : List.of(OLD, NEW)) {
            List<Network> networks = new ArrayList<>(List.of(new Network("", "", 0)));
            for (String server : list.split(",", -1)) {
                networks.add(new Network(server, "", 0));
            }
            for (String slow : List.of("a", "b", "ab")) {
                networks.add(new Network("", slow, 0));
                networks.add(new Network("", slow, 1));
            }
            for (Network network : networks) {
                steps.add(new Step("connect " + list + " " + network, world -> world.run(list, network, false)));
            }
        }
        for (String cut : List.of("", "c")) {
            for (String slow : List.of("", "a", "b", "ab", "d")) {
                Network network = new Network(cut, slow, 0);
                steps.add(new Step("replace " + network, world -> world.run(NEW, network, true)));
            }
        }
        steps.add(new Step("first late write arrives", world -> world.deliver(0)));
        steps.add(new Step("second late write arrives", world -> world.deliver(1)));
        return steps;
    }

    private static final class World {
        private final ModelServer[] servers = new ModelServer[4];
        private final List<Write> late = new ArrayList<>();
        private final PriorityQueue<Timer> timers =
                new PriorityQueue<>(Comparator.comparingLong(Timer::at).thenComparingLong(Timer::number));

        /** For each pair of servers, the end of the last lease that it could have granted. */
        private final long[] leasedUntil;

        private final String history;
        private long now = 1_795_000_000_000_000L;
        private long counter;
        private boolean split;

        World() {
            history = "";
            leasedUntil = new long[PAIRS.size()];
            for (int i = 0; i < servers.length; i++) {
                servers[i] = new ModelServer("first", () -> now, 1, Mutant.NONE);
                now++;
                String lossId = servers[i].state("", "").lossId();
                if (i < 3 && lossId != null) {
                    servers[i].join(lossId, TERMS, 1, Admission.AT_ONCE, new Roster(1, OLD));
                }
            }
            settle();
        }

        World(World before, String step) {
            history = before.history + "\n" + step;
            leasedUntil = before.leasedUntil.clone();
            now = before.now;
            counter = before.counter;
            late.addAll(before.late);
            for (int i = 0; i < servers.length; i++) {
                servers[i] = before.servers[i].copy(() -> now);
            }
        }

        private ModelServer server(char name) {
            return servers[name - 'a'];
        }

        void restart(String names, boolean withData) {
            for (char name : names.toCharArray()) {
                if (!withData) {
                    server(name).flush();
                }
                server(name).restart("run" + counter++, null);
                now++;
                server(name).state("", "");
            }
        }

        void deliver(int index) {
            if (index < late.size()) {
                Write write = late.remove(index);
                if (write.call().test(server(write.server()))) {
                    settle();
                }
            }
        }

        void run(String list, Network network, boolean replace) {
            Function<String, Node> connect = name -> new Remote(name.charAt(0), network);
            Protocol client = new Protocol(
                    List.of(list.split(",", -1)).stream().map(connect).toList(),
                    TERMS,
                    false,
                    () -> now * 1000,
                    () -> now,
                    (nanos, work) -> {
                        Timer timer = new Timer(now + (nanos + 999) / 1000, counter++, work);
                        timers.add(timer);
                        return () -> timers.remove(timer);
                    },
                    100 * Quorum.MILLI,
                    line -> assertThat(line).doesNotContain("internal error"));
            CompletableFuture<?> done = (replace
                            ? client.replace().thenCompose(admitted -> client.retire(connect))
                            : client.start())
                    .handle((result, failure) -> client.recoveryTried())
                    .thenCompose(tried -> tried);
            while (!done.isDone()) {
                Timer timer = timers.remove();
                advance(timer.at());
                timer.work().run();
            }
            timers.clear();
            settle();
        }

        private void settle() {
            advance(now + 2 * LEASE_MICROS + 1);
        }

        /** Advances the time, and checks for disjoint majorities whenever a server begins to vote. */
        private void advance(long to) {
            check();
            while (now < to) {
                long next = to;
                for (ModelServer server : servers) {
                    long ready = server.state("", "").readyAtMicros();
                    next = ready > now ? Math.min(next, ready) : next;
                }
                now = next;
                check();
            }
        }

        private void check() {
            for (int i = 0; i < PAIRS.size(); i++) {
                if (canGrant(PAIRS.get(i))) {
                    leasedUntil[i] = now + LEASE_MICROS;
                    split |= leasedUntil[i ^ 1] > now;
                }
            }
        }

        boolean canGrant(String pair) {
            ModelServer one = server(pair.charAt(0));
            ModelServer other = server(pair.charAt(1));
            return one.votes()
                    && other.votes()
                    && one.state("", "").generation() == other.state("", "").generation();
        }

        /**
         * Returns a key for this state, with generations replaced by their rank, so that equivalent states are explored
         * once. Drops late writes that a server would refuse.
         */
        String signature() {
            late.removeIf(write -> !write.call().test(server(write.server()).copy(() -> now)));
            TreeSet<Long> generations = new TreeSet<>(Set.of(0L));
            late.forEach(write -> generations.add(write.roster().generation()));
            for (ModelServer server : servers) {
                generations.add(server.state("", "").generation());
                generations.add(Math.max(0, server.state("", "").movedFrom()));
            }
            List<Object> signature = new ArrayList<>();
            for (ModelServer server : servers) {
                ServerState state = server.state("", OLD);
                signature.add(
                        !state.lost() ? "valid" : now - state.lostAtMicros() < LEASE_MICROS ? "just lost" : "lost");
                signature.add(generations.headSet(state.generation()).size());
                signature.add(generations.headSet(state.movedFrom(), true).size());
                signature.add(state.listed());
                signature.add(server.state("", NEW).listed());
            }
            for (Write write : late) {
                signature.add(write.server() + write.kind() + write.roster().addresses());
                signature.add(generations.headSet(write.roster().generation()).size());
            }
            for (long until : leasedUntil) {
                signature.add(until > now);
            }
            return signature.toString();
        }

        private final class Remote implements Node {
            private final char name;
            private final Network network;
            private int writes;

            Remote(char name, Network network) {
                this.name = name;
                this.network = network;
            }

            private <T> CompletableFuture<T> send(Function<ModelServer, T> call) {
                return network.cut().indexOf(name) >= 0
                        ? CompletableFuture.failedFuture(new RequestFailure("unreachable", Effect.NONE))
                        : CompletableFuture.completedFuture(call.apply(server(name)));
            }

            private CompletableFuture<Boolean> write(String kind, Roster roster, Predicate<ModelServer> call) {
                if (network.slow().indexOf(name) < 0 || writes++ < network.promptWrites()) {
                    check();
                    return send(call::test);
                }
                if (late.size() < 2 && writes == network.promptWrites() + 1) {
                    late.add(new Write(name, kind, roster, call));
                }
                return CompletableFuture.failedFuture(new RequestFailure("timeout", Effect.POSSIBLE));
            }

            @Override
            public String name() {
                return String.valueOf(name);
            }

            @Override
            public CompletableFuture<ServerState> state(String addresses) {
                return send(server -> server.state("", addresses));
            }

            @Override
            public CompletableFuture<Boolean> join(
                    String lossId, Terms terms, long floor, Admission admission, Roster roster) {
                return write(admission.name(), roster, server -> server.join(lossId, terms, floor, admission, roster));
            }

            @Override
            public CompletableFuture<Boolean> enrol(long readyAtMicros, Roster roster) {
                return write("enrol", roster, server -> server.enrol(readyAtMicros, roster));
            }

            @Override
            public CompletableFuture<List<Roster>> lists() {
                return send(ModelServer::lists);
            }

            @Override
            public CompletableFuture<Vote> propose(Proposal proposal) {
                throw new UnsupportedOperationException();
            }

            @Override
            public CompletableFuture<Renewed> renew(List<Kept> kept) {
                throw new UnsupportedOperationException();
            }

            @Override
            public CompletableFuture<Renewed> regain(List<Kept> kept, TokenSource.Choice ballot, boolean create) {
                throw new UnsupportedOperationException();
            }

            @Override
            public CompletableFuture<Boolean> release(String lock, String owner, long upTo) {
                throw new UnsupportedOperationException();
            }

            @Override
            public CompletableFuture<Seen> look(String lock) {
                throw new UnsupportedOperationException();
            }

            @Override
            public CompletableFuture<Marked> advance(String lock, String owner, long from, long to) {
                throw new UnsupportedOperationException();
            }

            @Override
            public CompletableFuture<Page> scan(String prefix, String cursor) {
                throw new UnsupportedOperationException();
            }
        }
    }
}
