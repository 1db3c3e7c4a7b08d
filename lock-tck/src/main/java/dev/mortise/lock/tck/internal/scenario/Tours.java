package dev.mortise.lock.tck.internal.scenario;

import dev.mortise.lock.tck.internal.scenario.Step.Kind;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;

/** The scenarios by which every run covers each kind of step among unequal leases, and each name, owner and length. */
public final class Tours {
    private static final String ORIGIN = "a tour";
    private static final String STILL_HELD = "renew 0 a; holder 2 a; release 0 a; acquire-long 1 a";

    /**
     * The step goes at the X. The claim of a has another lease than its predecessor, and than its client's claims before
     * and after it.
     */
    private static final List<String> UNEQUAL_LEASES = List.of(
            "acquire 0 a; release 0 a; acquire 0 b; acquire-long 0 a; acquire 0 c; X; check; " + STILL_HELD,
            "acquire 0 b; acquire 2 a; adopt-long 0 a; acquire 0 c; X; check; " + STILL_HELD,
            "acquire-long 0 a; release 0 a; acquire-long 0 b; acquire 0 a; acquire-long 0 c; X; check",
            "acquire-long 0 b; acquire-long 2 a; adopt 0 a; acquire-long 0 c; X; check");

    private static final String THREE_NAMES = "acquire-long 0 a; acquire-long 1 b; acquire-long 0 c;"
            + " advance 0 a; advance 1 b; advance 1 b; advance 2 c; list 2 a; list 2 b; holder 2 a; acquire 2 a;"
            + " acquire 2 c; renew-all 0; release 0 a; renew 1 b; mark 2 a; release 1 b; release 0 c";

    private Tours() {}

    public static List<Scenario> of(Stage stage) {
        List<Scenario> all = new ArrayList<>();
        for (String state : UNEQUAL_LEASES) {
            for (Kind kind : EnumSet.range(Kind.ACQUIRE, Kind.EVICT)) {
                String observed = "holder 2 a; list 2 a; " + new Step(kind, 0, 0, 0) + "; holder 2 a; list 2 a";
                all.add(tour("advance 2 a; " + state.replace("X", observed)));
            }
        }
        List<List<String>> similar = Names.similar("", stage.alone());
        for (int i = 0; i < similar.size(); i++) {
            int size = similar.get(i).size();
            all.add(tour("names " + i + "; " + (size > Names.COMPARED ? compareWithTheFirst(size) : THREE_NAMES)));
        }
        for (int i = 0; i < Names.OWNERS.size(); i++) {
            all.add(tour(
                    "owners " + i + "; acquire-long 0 a; acquire-long 1 a; foreign-renew 1 a; release 1 a; holder 2 a;"
                            + " list 2 a; renew 0 a; release 0 a"));
        }
        // A lease that wrapped around lasts for about one unit of the store, which a short lease has at least.
        for (int i = 1; i < stage.longLeases().size(); i++) {
            all.add(
                    tour(
                            "leases " + i
                                    + "; acquire-long 0 a; acquire-long 0 b; renew 0 b; acquire-long 0 c; adopt-long 1 c;"
                                    + " wait 1200; acquire 2 a; acquire 2 b; acquire 2 c; holder 2 b; release 0 a; release 0 b; release 1 c"));
        }
        return all;
    }

    /** Holds only the first names, because a claim may need a connection of its own. */
    private static String compareWithTheFirst(int names) {
        StringBuilder script = new StringBuilder();
        for (int i = 0; i < names; i++) {
            String steps = "acquire-long @; advance @; " + (i < Names.COMPARED ? "" : "release @; ");
            script.append(steps.replace("@", i % Scenario.CLIENTS + " " + (char) ('a' + i)));
        }
        return script.toString();
    }

    public static boolean has(Scenario scenario) {
        return scenario.origin().equals(ORIGIN);
    }

    private static Scenario tour(String script) {
        return Scenario.parse(ORIGIN, script);
    }
}
