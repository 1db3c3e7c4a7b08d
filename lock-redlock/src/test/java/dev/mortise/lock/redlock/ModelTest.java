package dev.mortise.lock.redlock;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.redlock.internal.protocol.ModelServer;
import dev.mortise.lock.redlock.internal.protocol.Mutant;
import dev.mortise.lock.redlock.internal.protocol.Node.Admission;
import dev.mortise.lock.redlock.internal.protocol.Node.Answer;
import dev.mortise.lock.redlock.internal.protocol.Node.Kept;
import dev.mortise.lock.redlock.internal.protocol.Node.Look;
import dev.mortise.lock.redlock.internal.protocol.Node.Proposal;
import dev.mortise.lock.redlock.internal.protocol.Node.Renewed;
import dev.mortise.lock.redlock.internal.protocol.Node.Roster;
import dev.mortise.lock.redlock.internal.protocol.Node.ServerState;
import dev.mortise.lock.redlock.internal.protocol.Node.Terms;
import dev.mortise.lock.redlock.internal.protocol.Node.Vote;
import dev.mortise.lock.redlock.internal.protocol.TokenSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;

/**
 * Sends the same random requests to {@link ModelServer} and to the scripts in a real server, and compares the
 * responses. Clock readings may differ by the time that a request takes.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class ModelTest {
    private static final int CALLS = Integer.getInteger("mortise.redlock.model", 2000);
    private static final Terms TERMS = new Terms(20_000, 600_000);
    private static final Terms OTHERS = new Terms(20_001, 600_000);
    private static final long DAY_MICROS = 86_400_000_000L;

    /** How far two clock readings may differ. The leases are longer, so that none ends during the test. */
    private static final long TOLERANCE_MILLIS = 60_000;

    private final RedisServer server = new RedisServer("--appendonly", "yes", "--appendfsync", "always");

    @AfterAll
    void stop() {
        server.close();
    }

    /** A minimal transport that opens a connection for each request. */
    private final class PlainTransport implements Transport {
        @Override
        public String name() {
            return "plain";
        }

        @Override
        @SuppressWarnings("unchecked")
        public CompletableFuture<List<Object>> run(
                Script script, boolean whole, List<String> keys, List<String> arguments) {
            // A pin lasts as long as the model's, so that none expires during the test.
            String text = script.text().replace("'PX', '5000'", "'EX', '86400'");
            List<String> words = new ArrayList<>(List.of("EVAL", text, String.valueOf(keys.size())));
            words.addAll(keys);
            words.addAll(arguments);
            return CompletableFuture.completedFuture((List<Object>) server.ask(words.toArray(String[]::new)));
        }

        @Override
        public void distrust(String why) {
            throw new AssertionError(why);
        }

        @Override
        public void close() {}
    }

    @Test
    void modelRespondsAsTheScriptsDo() throws Exception {
        SplittableRandom random = new SplittableRandom(4);
        RedisNode real = new RedisNode(new PlainTransport(), new RedisNode.Twins());
        ModelServer model =
                new ModelServer("run0", () -> System.currentTimeMillis() * 1000, DAY_MICROS / 1000, Mutant.NONE);
        // Maps each real loss id to the model's, because their texts differ.
        Map<String, String> lossIds = new TreeMap<>();
        Map<String, Integer> outcomes = new TreeMap<>();
        int restarts = 0;
        long base = System.currentTimeMillis() * 1000;
        String lastReal = "none";
        for (int i = 0; i < CALLS; i++) {
            String name = random.nextInt(4) == 0 ? "ä %" : "x1316"; // Both are in one group.
            String owner = "owner" + random.nextInt(4);
            String call = "call" + i;
            long token = base + random.nextInt(2000);
            String description;
            long generation = 1 + random.nextInt(3);
            String addresses = "list" + random.nextInt(2);
            switch (random.nextInt(17)) {
                case 0, 1, 2, 3, 4 -> {
                    token = switch (random.nextInt(12)) {
                        case 0 -> base + DAY_MICROS + DAY_MICROS / 2;
                        case 1 -> base - DAY_MICROS;
                        case 2 -> TokenSource.TOKENS_END + random.nextInt(3);
                        default -> token;
                    };
                    Proposal proposal = new Proposal(
                            name,
                            owner,
                            token,
                            random.nextInt(20) == 0 ? 600_001 : 300_000 + random.nextInt(300_000),
                            random.nextInt(3) == 0,
                            random.nextBoolean() ? DAY_MICROS : 2 * DAY_MICROS,
                            random.nextInt(20) == 0 ? OTHERS : TERMS);
                    Vote its = get(real.propose(proposal));
                    Vote ours = model.propose(call, proposal);
                    description = "propose " + proposal + ": " + its + ", the model " + ours;
                    assertThat(ours.answer()).as(description).isEqualTo(its.answer());
                    assertThat(ours.fence()).as(description).isEqualTo(its.fence());
                    assertThat(ours.generation()).as(description).isEqualTo(its.generation());
                    near(ours.restMillis(), its.restMillis(), description);
                    if (its.answer() == Answer.NO_MEMORY) {
                        assertSameLossId(lossIds, its.detail(), ours.detail(), description);
                        lastReal = its.detail();
                    } else {
                        assertThat(ours.detail()).as(description).isEqualTo(its.detail());
                    }
                    outcomes.merge(its.answer().name(), 1, Integer::sum);
                }
                case 5, 6, 7 -> {
                    List<Kept> kept = new ArrayList<>();
                    for (int k = 0; k < 1 + random.nextInt(3); k++) {
                        Optional<Look> holder = model.look(name);
                        boolean right = holder.isPresent() && random.nextBoolean();
                        kept.add(new Kept(
                                name,
                                right ? holder.get().owner() : owner,
                                holder.isPresent() && random.nextInt(4) > 0
                                        ? holder.get().token()
                                        : token,
                                300_000));
                    }
                    int step = random.nextInt(4);
                    TokenSource.Choice ballot = new TokenSource.Choice(
                            random.nextInt(12) == 0 ? base + 3 * DAY_MICROS : token + i, DAY_MICROS);
                    Renewed its = get(step < 2 ? real.renew(kept) : real.regain(kept, ballot, step == 3));
                    Renewed ours = step < 2 ? model.renew(call, kept) : model.regain(call, kept, ballot, step == 3);
                    description = "renew or regain " + step + kept + ": " + its + ", the model " + ours;
                    assertThat(ours)
                            .as(description)
                            .usingRecursiveComparison()
                            .ignoringFields("lossId")
                            .isEqualTo(its);
                    assertSameLossId(lossIds, its.lossId(), ours.lossId(), description);
                    outcomes.merge(
                            (step < 2 ? "renewed " : step == 2 ? "confirmed " : "regained ")
                                    + its.live().contains(true),
                            1,
                            Integer::sum);
                }
                case 8, 9 -> {
                    long upTo = random.nextBoolean() ? token : Long.MAX_VALUE;
                    boolean its = get(real.release(name, owner, upTo));
                    description = "release " + name + " " + owner;
                    assertThat(model.release(name, owner, upTo)).as(description).isEqualTo(its);
                    outcomes.merge("released " + its, 1, Integer::sum);
                }
                case 10 -> {
                    ServerState its = get(real.state(addresses));
                    ServerState ours = model.state(call, addresses);
                    description = "memory: " + its + ", the model " + ours;
                    assertSameLossId(lossIds, its.lossId(), ours.lossId(), description);
                    assertThat(ours.high()).as(description).isEqualTo(its.high());
                    assertThat(ours)
                            .as(description)
                            .extracting(
                                    ServerState::generation,
                                    ServerState::listed,
                                    ServerState::changed,
                                    ServerState::movedFrom)
                            .containsExactly(its.generation(), its.listed(), its.changed(), its.movedFrom());
                    assertThat(ours.recordedSize()).as(description).isEqualTo(its.recordedSize());
                    assertThat(model.lists()).as(description).containsExactlyInAnyOrderElementsOf(get(real.lists()));
                    assertThat(ours.terms()).as(description).isEqualTo(its.terms());
                    near(ours.nowMicros() / 1000, its.nowMicros() / 1000, description);
                    near(ours.lostAtMicros() / 1000, its.lostAtMicros() / 1000, description);
                    near(ours.readyAtMicros() / 1000, its.readyAtMicros() / 1000, description);
                    if (its.lossId() != null) {
                        lastReal = its.lossId();
                    }
                }
                case 11, 12 -> {
                    String lossId = random.nextInt(5) == 0 ? "1.2.another" : lastReal;
                    long floor = base - 1000 + random.nextInt(2000);
                    Admission admission = Admission.values()[random.nextInt(10) < 5 ? random.nextInt(4) : 2];
                    Roster roster = new Roster(generation, addresses);
                    boolean its = get(real.join(lossId, TERMS, floor, admission, roster));
                    description = "join " + lossId;
                    assertThat(model.join(lossIds.getOrDefault(lossId, lossId), TERMS, floor, admission, roster))
                            .as(description)
                            .isEqualTo(its);
                    outcomes.merge("joined " + its, 1, Integer::sum);
                }
                case 13 -> {
                    Optional<Look> its = get(real.look(name)).key();
                    Optional<Look> ours = model.look(name);
                    description = "look: " + its + ", the model " + ours;
                    assertThat(ours.map(Look::owner)).as(description).isEqualTo(its.map(Look::owner));
                    assertThat(ours.map(Look::token)).as(description).isEqualTo(its.map(Look::token));
                    its.ifPresent(look -> near(ours.get().restMillis(), look.restMillis(), description));
                }
                case 15 -> {
                    Roster roster = new Roster(generation, addresses);
                    ServerState read = get(real.state(addresses));
                    ServerState ours = model.state(call, addresses);
                    long stale = random.nextInt(4) == 0 ? 1 : 0;
                    boolean its = get(real.enrol(read.readyAtMicros() - stale, roster));
                    assertThat(model.enrol(ours.readyAtMicros() - stale, roster))
                            .as("enrol " + roster)
                            .isEqualTo(its);
                    outcomes.merge("enrolled " + its, 1, Integer::sum);
                }
                case 14 -> {
                    // Delete a key, as if it had expired.
                    boolean key = random.nextBoolean();
                    server.ask("DEL", "mortise:redlock:" + (key ? "lock:" : "fence:") + StoredLayout.encode(name));
                    if (key) {
                        model.dropKey(name);
                    } else {
                        model.dropFence(name);
                    }
                }
                default -> {
                    int what = random.nextInt(40);
                    if (what < 4) {
                        server.ask("FLUSHALL");
                        model.flush();
                    } else if (what < 8 && restarts < 12) {
                        restarts++;
                        server.kill();
                        server.start();
                        model.restart("run" + restarts, null);
                    }
                }
            }
        }
        System.out.println("answers compared: " + outcomes + ", restarts with data: " + restarts);
        for (Answer each : Answer.values()) {
            assertThat(outcomes).as("every kind of answer was seen").containsKey(each.name());
        }
        assertThat(outcomes)
                .containsKeys("renewed true", "renewed false", "released true", "joined true", "joined false")
                .containsKeys("confirmed true", "regained true", "regained false", "enrolled true", "enrolled false");
        assertThat(restarts).isPositive();
    }

    private static <T> T get(CompletableFuture<T> future) throws Exception {
        return future.get(60, TimeUnit.SECONDS);
    }

    private static void near(long ours, long its, String description) {
        assertThat(Math.abs(ours - its)).as(description).isLessThan(TOLERANCE_MILLIS);
    }

    /** Asserts that the model reports a loss whenever the server does, and the same loss id for the same loss. */
    private static void assertSameLossId(Map<String, String> lossIds, String its, String ours, String description) {
        assertThat(ours == null).as(description).isEqualTo(its == null);
        if (its != null) {
            String known = lossIds.putIfAbsent(its, ours);
            assertThat(ours).as(description).isEqualTo(known == null ? ours : known);
        }
    }
}
