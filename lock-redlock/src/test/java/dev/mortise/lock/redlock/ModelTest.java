package dev.mortise.lock.redlock;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.redlock.internal.protocol.ModelServer;
import dev.mortise.lock.redlock.internal.protocol.Mutant;
import dev.mortise.lock.redlock.internal.protocol.Node.Admission;
import dev.mortise.lock.redlock.internal.protocol.Node.Answer;
import dev.mortise.lock.redlock.internal.protocol.Node.Kept;
import dev.mortise.lock.redlock.internal.protocol.Node.Look;
import dev.mortise.lock.redlock.internal.protocol.Node.Memory;
import dev.mortise.lock.redlock.internal.protocol.Node.Proposal;
import dev.mortise.lock.redlock.internal.protocol.Node.Renewed;
import dev.mortise.lock.redlock.internal.protocol.Node.Roster;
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
    private static final long DAY = 86_400_000_000L;

    /** How far two clock readings may differ. The leases are longer, so that none ends during the test. */
    private static final long TOLERANCE_MILLIS = 60_000;

    private final RedisServer server = new RedisServer("--appendonly", "yes", "--appendfsync", "always");

    @AfterAll
    void stop() {
        server.close();
    }

    /** A minimal transport that opens a connection for each request. */
    private final class PlainWire implements Transport {
        @Override
        public String name() {
            return "plain";
        }

        @Override
        @SuppressWarnings("unchecked")
        public CompletableFuture<List<Object>> run(
                Script script, boolean whole, List<String> keys, List<String> arguments) {
            List<String> words = new ArrayList<>(List.of("EVAL", script.text(), String.valueOf(keys.size())));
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
    void answersAsTheScriptsDo() throws Exception {
        SplittableRandom random = new SplittableRandom(4);
        RedisNode real = new RedisNode(new PlainWire(), new RedisNode.Twins());
        ModelServer model = new ModelServer("run0", () -> System.currentTimeMillis() * 1000, DAY / 1000, Mutant.NONE);
        // Maps each real loss id to the model's, because their texts differ.
        Map<String, String> marks = new TreeMap<>();
        Map<String, Integer> answers = new TreeMap<>();
        int restarts = 0;
        long base = System.currentTimeMillis() * 1000;
        String lastReal = "none";
        for (int i = 0; i < CALLS; i++) {
            String name = random.nextInt(4) == 0 ? "ä %" : "x";
            String owner = "owner" + random.nextInt(4);
            String call = "call" + i;
            long token = base + random.nextInt(2000);
            String said;
            long generation = 1 + random.nextInt(3);
            String addresses = "list" + random.nextInt(2);
            switch (random.nextInt(17)) {
                case 0, 1, 2, 3, 4 -> {
                    token = switch (random.nextInt(12)) {
                        case 0 -> base + DAY + DAY / 2;
                        case 1 -> base - DAY;
                        case 2 -> TokenSource.TOKENS_END + random.nextInt(3);
                        default -> token;
                    };
                    Proposal proposal = new Proposal(
                            name,
                            owner,
                            token,
                            random.nextInt(20) == 0 ? 600_001 : 300_000 + random.nextInt(300_000),
                            random.nextInt(3) == 0,
                            random.nextBoolean() ? DAY : 2 * DAY,
                            random.nextInt(20) == 0 ? OTHERS : TERMS);
                    Vote its = get(real.propose(proposal));
                    Vote ours = model.propose(call, proposal);
                    said = "propose " + proposal + ": " + its + ", the model " + ours;
                    assertThat(ours.answer()).as(said).isEqualTo(its.answer());
                    assertThat(ours.fence()).as(said).isEqualTo(its.fence());
                    assertThat(ours.generation()).as(said).isEqualTo(its.generation());
                    near(ours.restMillis(), its.restMillis(), said);
                    if (its.answer() == Answer.NO_MEMORY) {
                        sameMark(marks, its.detail(), ours.detail(), said);
                        lastReal = its.detail();
                    } else {
                        assertThat(ours.detail()).as(said).isEqualTo(its.detail());
                    }
                    answers.merge(its.answer().name(), 1, Integer::sum);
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
                    TokenSource.Choice ballot =
                            new TokenSource.Choice(random.nextInt(12) == 0 ? base + 3 * DAY : token + i, DAY);
                    Renewed its = get(step < 2 ? real.renew(kept) : real.regain(kept, ballot, step == 3));
                    Renewed ours = step < 2 ? model.renew(call, kept) : model.regain(call, kept, ballot, step == 3);
                    said = "renew or regain " + step + kept + ": " + its + ", the model " + ours;
                    assertThat(ours)
                            .as(said)
                            .usingRecursiveComparison()
                            .ignoringFields("mark")
                            .isEqualTo(its);
                    sameMark(marks, its.mark(), ours.mark(), said);
                    answers.merge(
                            (step < 2 ? "renewed " : step == 2 ? "confirmed " : "regained ")
                                    + its.live().contains(true),
                            1,
                            Integer::sum);
                }
                case 8, 9 -> {
                    long upTo = random.nextBoolean() ? token : Long.MAX_VALUE;
                    boolean its = get(real.release(name, owner, upTo));
                    said = "release " + name + " " + owner;
                    assertThat(model.release(name, owner, upTo)).as(said).isEqualTo(its);
                    answers.merge("released " + its, 1, Integer::sum);
                }
                case 10 -> {
                    Memory its = get(real.memory(addresses));
                    Memory ours = model.memory(call, addresses);
                    said = "memory: " + its + ", the model " + ours;
                    sameMark(marks, its.mark(), ours.mark(), said);
                    assertThat(ours.high()).as(said).isEqualTo(its.high());
                    assertThat(ours)
                            .as(said)
                            .extracting(Memory::generation, Memory::listed, Memory::changed, Memory::movedFrom)
                            .containsExactly(its.generation(), its.listed(), its.changed(), its.movedFrom());
                    assertThat(model.lists()).as(said).containsExactlyInAnyOrderElementsOf(get(real.lists()));
                    assertThat(ours.terms()).as(said).isEqualTo(its.terms());
                    near(ours.nowMicros() / 1000, its.nowMicros() / 1000, said);
                    near(ours.markAtMicros() / 1000, its.markAtMicros() / 1000, said);
                    near(ours.readyAtMicros() / 1000, its.readyAtMicros() / 1000, said);
                    if (its.mark() != null) {
                        lastReal = its.mark();
                    }
                }
                case 11, 12 -> {
                    String mark = random.nextInt(5) == 0 ? "1.2.another" : lastReal;
                    long floor = base - 1000 + random.nextInt(2000);
                    Admission admission = Admission.values()[random.nextInt(10) < 5 ? random.nextInt(4) : 2];
                    Roster roster = new Roster(generation, addresses);
                    boolean its = get(real.join(mark, TERMS, floor, admission, roster));
                    said = "join " + mark;
                    assertThat(model.join(marks.getOrDefault(mark, mark), TERMS, floor, admission, roster))
                            .as(said)
                            .isEqualTo(its);
                    answers.merge("joined " + its, 1, Integer::sum);
                }
                case 13 -> {
                    Optional<Look> its = get(real.look(name));
                    Optional<Look> ours = model.look(name);
                    said = "look: " + its + ", the model " + ours;
                    assertThat(ours.map(Look::owner)).as(said).isEqualTo(its.map(Look::owner));
                    assertThat(ours.map(Look::token)).as(said).isEqualTo(its.map(Look::token));
                    its.ifPresent(look -> near(ours.get().restMillis(), look.restMillis(), said));
                }
                case 15 -> {
                    Roster roster = new Roster(generation, addresses);
                    Memory read = get(real.memory(addresses));
                    Memory ours = model.memory(call, addresses);
                    long stale = random.nextInt(4) == 0 ? 1 : 0;
                    boolean its = get(real.enrol(read.readyAtMicros() - stale, roster));
                    assertThat(model.enrol(ours.readyAtMicros() - stale, roster))
                            .as("enrol " + roster)
                            .isEqualTo(its);
                    answers.merge("enrolled " + its, 1, Integer::sum);
                }
                case 14 -> {
                    // Delete a key, as if it had expired.
                    boolean key = random.nextBoolean();
                    Object unused = server.ask(
                            "DEL", "mortise:redlock:" + (key ? "lock:" : "fence:") + StoredLayout.encode(name));
                    if (key) {
                        model.dropKey(name);
                    } else {
                        model.dropFence(name);
                    }
                }
                default -> {
                    int what = random.nextInt(40);
                    if (what < 4) {
                        Object unused = server.ask("FLUSHALL");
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
        System.out.println("answers compared: " + answers + ", restarts with data: " + restarts);
        for (Answer each : Answer.values()) {
            assertThat(answers).as("every kind of answer was seen").containsKey(each.name());
        }
        assertThat(answers)
                .containsKeys("renewed true", "renewed false", "released true", "joined true", "joined false")
                .containsKeys("confirmed true", "regained true", "regained false", "enrolled true", "enrolled false");
        assertThat(restarts).isPositive();
    }

    private static <T> T get(CompletableFuture<T> future) throws Exception {
        return future.get(60, TimeUnit.SECONDS);
    }

    private static void near(long ours, long its, String said) {
        assertThat(Math.abs(ours - its)).as(said).isLessThan(TOLERANCE_MILLIS);
    }

    /** Asserts that the model reports a loss whenever the server does, and the same loss id for the same loss. */
    private static void sameMark(Map<String, String> marks, String its, String ours, String said) {
        assertThat(ours == null).as(said).isEqualTo(its == null);
        if (its != null) {
            String known = marks.putIfAbsent(its, ours);
            assertThat(ours).as(said).isEqualTo(known == null ? ours : known);
        }
    }
}
