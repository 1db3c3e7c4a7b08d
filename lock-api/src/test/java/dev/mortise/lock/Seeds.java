package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Set;

/**
 * Checks that the kit finds a bug that a test has put into a backend. {@code -Dmortise.seeds=10} requires it for ten
 * seeds.
 */
public final class Seeds {
    private static final String SEED = "mortise.tck.seed";

    /** The number of seeds to try. With real servers, timing also decides whether a seed exposes the bug. */
    private static final int ENOUGH = 3;

    private Seeds() {}

    /** One run of the kit, with the seed from the system property. */
    public interface Run {
        /** Returns the numbers of the rules that the kit found broken. */
        Set<String> broken() throws Exception;
    }

    /**
     * Asserts that one of the first three seeds finds the bug or, if {@code mortise.seeds} is set, that every seed
     * does. Prints the rules that each seed found broken.
     */
    public static void assertFound(Run run) throws Exception {
        String before = System.getProperty(SEED);
        Integer asked = Integer.getInteger("mortise.seeds");
        int seeds = asked == null ? ENOUGH : asked;
        int tried = 0;
        int found = 0;
        try {
            while (tried < seeds && (asked != null || found == 0)) {
                System.setProperty(SEED, String.valueOf(++tried));
                Set<String> broken = run.broken();
                System.out.println("seed " + tried + ": broken " + broken);
                found += broken.isEmpty() ? 0 : 1;
            }
        } finally {
            if (before == null) {
                System.clearProperty(SEED);
            } else {
                System.setProperty(SEED, before);
            }
        }
        System.out.println("found with " + found + " of " + tried + " seeds");
        assertThat(found).isEqualTo(asked == null ? 1 : asked);
    }
}
