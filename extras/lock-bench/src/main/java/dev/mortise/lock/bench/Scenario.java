package dev.mortise.lock.bench;

import java.util.List;

/** The scenarios, in the order in which they run: the busy service leaves background work that would disturb light loads. */
enum Scenario {
    ONE_THREAD("one-thread", 1),
    HAND_OFF("hand-off", 4),
    HOT_LOCK("hot-lock", 16),
    BUSY("busy", 200),
    BUSY_2000("busy-2000", 2_000),
    HELD_1000("held-1000", 1_000),
    HELD_10000("held-10000", 10_000);

    private final String word;

    /** The number of threads, clients or locks. */
    final int size;

    Scenario(String word, int size) {
        this.word = word;
        this.size = size;
    }

    boolean isBusy() {
        return this == BUSY || this == BUSY_2000;
    }

    boolean isHeld() {
        return this == HELD_1000 || this == HELD_10000;
    }

    /** The length of its round, in ordinary rounds. With many threads, one request can take seconds. */
    int length() {
        return this == BUSY ? 5 : this == BUSY_2000 ? 15 : 1;
    }

    /** Long rounds are fewer. */
    int rounds(int ordinary) {
        return this == BUSY ? (3 * ordinary + 3) / 4 : this == BUSY_2000 ? (ordinary + 2) / 3 : ordinary;
    }

    /** The measures by which Mortise is compared with the best peer. */
    List<Measure> headlines() {
        return switch (this) {
            case ONE_THREAD, HAND_OFF -> List.of(Measure.P50);
            case HOT_LOCK -> List.of(Measure.RATE);
            case BUSY, BUSY_2000 -> List.of(Measure.RATE, Measure.P99);
            case HELD_1000, HELD_10000 -> List.of(Measure.HEAP, Measure.REQUEST_RATE);
        };
    }

    /** The word that selects it on the command line. */
    @Override
    public String toString() {
        return word;
    }
}
