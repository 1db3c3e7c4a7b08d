package dev.mortise.lock.tck.internal.scenario;

import dev.mortise.lock.tck.internal.scenario.Step.Kind;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;

/** The scenarios by which every run covers each kind of step on a long lease, and each name, owner and length. */
public final class Tours {
    private Tours() {}

    public static List<Scenario> of(Stage stage) {
        List<Scenario> all = new ArrayList<>();
        for (Kind kind : EnumSet.range(Kind.ACQUIRE, Kind.WRITE)) {
            String rest = new Step(kind, 0, 0, 0) + "; renew 0 a; acquire 1 a; release 0 a; acquire 1 a";
            all.add(tour("watch; advance 2 a; acquire-long 0 a; " + rest));
            all.add(tour("watch; advance 2 a; acquire 2 a; adopt-long 0 a; " + rest));
        }
        for (int i = 0; i < Names.similar("", stage.alone()).size(); i++) {
            all.add(tour(
                    "names " + i + "; acquire-long 0 a; acquire-long 1 b; acquire-long 0 c; advance 0 a; advance 1 b;"
                            + " advance 1 b; advance 2 c; list 2 a; list 2 b; holder 2 a; acquire 2 a; acquire 2 c; renew-all 0; release 0 a;"
                            + " renew 1 b; mark 2 a; release 1 b; release 0 c"));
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

    private static Scenario tour(String script) {
        return Scenario.parse("a tour", script);
    }
}
