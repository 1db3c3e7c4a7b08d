package dev.mortise.lock.tck.internal.rules;

import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.internal.model.Rule;
import dev.mortise.lock.tck.internal.scenario.Scenario;
import dev.mortise.lock.tck.internal.scenario.Stage;
import dev.mortise.lock.tck.internal.scenario.Step;
import dev.mortise.lock.tck.internal.scenario.Step.Kind;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;

/** Cuts every operation at every request: one scenario loses its response, and another delays it while a rival acts. */
public final class Cuts {
    private static final Set<Rule> RULES =
            EnumSet.of(Rule.R7_6, Rule.R7_7, Rule.R7_8, Rule.R7_9, Rule.R7_16, Rule.R9_4);

    /** A protocol's own frames count as requests, so a call can seem to have many. */
    private static final int MOST_REQUESTS = 6;

    /** Shows whether client 1, the rival, still has the lock. */
    private static final String END = "; holder 2 a; acquire 2 a; renew 1 a";

    interface Player {
        /** Returns whether the scenario's request was sent. */
        boolean play(Scenario scenario) throws Exception;
    }

    private Cuts() {}

    public static boolean has(Rule rule) {
        return RULES.contains(rule);
    }

    /** The rule of whatever goes wrong after this step was cut. */
    static Rule ruleOf(Step how, Kind kind) {
        return how.kind() == Kind.STALL
                ? Rule.R7_16
                : switch (kind) {
                    case ACQUIRE, ACQUIRE_LONG -> Rule.R7_6;
                    case RENEW -> Rule.R7_7;
                    case RELEASE -> Rule.R7_8;
                    case ADOPT, ADOPT_LONG -> Rule.R7_9;
                    case ADVANCE -> Rule.R9_4;
                    default -> Rule.R7_16;
                };
    }

    /** The cut goes at the X. A star makes a lease long, unless it is to expire during a delay. */
    static List<String> scripts(Stage stage, LockBackend backend) {
        List<String> all = new ArrayList<>(List.of(
                "X; acquire* 0 a; acquire 2 a; release 2 a; release 0 a; release 0 a" + END,
                "acquire* 0 a; X; renew 0 a; renew 0 a" + END,
                "acquire* 0 a; X; release 0 a; acquire-long 2 a; release 0 a; release 0 a; renew 2 a" + END,
                "acquire-long 2 a; CUT; acquire-long 0 a; release 0 a; release 0 a; renew 2 a; release 2 a" + END));
        if (Stream.of(backend.getClass().getMethods())
                .anyMatch(each -> each.getName().equals("release")
                        && each.getParameterCount() == 3
                        && each.getDeclaringClass() != LockBackend.class)) {
            all.add("acquire* 0 a; X; hand-off 0 a; acquire 2 a; release 2 a; release 0 a 1; release 0 a; release 0 a 1"
                    + END);
        }
        if (backend.guarantees().outlivesClient()) {
            all.add("acquire* 2 a; X; adopt* 0 a; adopt-again 0 a; adopt-second 2 a; renew 2 a; release 2 a" + END);
            if (ForwardingBackend.overrides(backend, "detached")) {
                all.add("acquire* 0 a; X; detach 0 a" + END);
            }
        }
        if (stage.marks()) {
            all.add("advance 2 a; X; advance 0 a; advance 0 a 3; mark 2 a");
            all.add("advance 2 a; CUT; advance 0 a 1; mark 2 a");
        }
        if (stage.holder()) {
            all.add("acquire-long 2 a; X; holder 0 a");
        }
        if (stage.lists()) {
            all.add("acquire-long 2 a; X; list 0 a");
        }
        return all;
    }

    /** A delayed response differs from a delayed next request only if it is the last one, and a lease ends meanwhile. */
    static void play(String script, boolean proxied, Player player) throws Exception {
        String losing = script.replace("*", "-long").replace("CUT", "X");
        player.play(scenario(losing, "cut 0"));
        int requests = 0;
        while (proxied && requests < MOST_REQUESTS && player.play(scenario(losing, "cut " + (requests + 1)))) {
            requests++;
        }
        int delays = !script.contains("X") || requests == 0 ? 0 : requests + (script.contains("*") ? 1 : 0);
        for (int i = 1; i <= delays; i++) {
            player.play(scenario(script.replace("*", ""), "stall " + (i > requests ? -requests : i)));
        }
    }

    private static Scenario scenario(String script, String cut) {
        return Scenario.parse("a call that is cut", script.replace("X", cut));
    }
}
