package dev.mortise.lock.spi;

import java.util.Collection;
import java.util.List;

/**
 * The result of a renewal: the grants that are live, and those that have ended. Any other grant is unknown. Immutable.
 */
public final class Renewal {
    private final List<Grant> live;
    private final List<Grant> ended;

    private Renewal(Collection<Grant> live, Collection<Grant> ended) {
        this.live = List.copyOf(live);
        this.ended = List.copyOf(ended);
    }

    /**
     * Creates a result.
     *
     * @param live grants from {@link Grant#renewed}, each live for its full lease from its new {@code since}
     * @param ended grants as they were passed in, whose claims are not live and never will be
     */
    public static Renewal of(Collection<Grant> live, Collection<Grant> ended) {
        return new Renewal(live, ended);
    }

    public List<Grant> live() {
        return live;
    }

    public List<Grant> ended() {
        return ended;
    }

    @Override
    public String toString() {
        return "live " + live + ", ended " + ended;
    }
}
