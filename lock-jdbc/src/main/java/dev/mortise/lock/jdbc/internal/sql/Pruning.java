package dev.mortise.lock.jdbc.internal.sql;

import dev.mortise.lock.jdbc.internal.connection.Query;
import dev.mortise.lock.jdbc.internal.sql.TableConnections.SqlEffect;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * The statements that delete the rows of unused names. A new row's token is the clock in microseconds, so a row whose
 * token is far below the clock is not needed to make tokens grow. Rows are found by a read that locks nothing, so a held
 * lock's row is never touched.
 *
 * @param now the database's clock in milliseconds
 * @param delete takes names and the minimum age. It tests {@link #unused} again on each row once it has locked it, and
 *     skips rows that others have locked
 * @param names turns names into the first parameter of {@code delete}
 */
public record Pruning(Pages pages, String now, String delete, Function<List<String>, Object> names) {
    /** Rows per delete, so that none keeps rows locked for long. */
    public static final int STEP = 500;

    /** No token is older than this, so a larger age would prune the same rows. */
    private static final Duration LONGEST_AGE = Duration.ofDays(365 * 200);

    /** The condition for a row that may be deleted. Takes the minimum age in milliseconds. */
    public static String unused(String now) {
        return "token < (" + now + " - ?) * 1000 AND (owner IS NULL OR until_ms < " + now + ") AND "
                + StoredLayout.isLockRow("");
    }

    /** Makes one pass without pauses, and returns how many rows it deleted. An interrupt ends it early. */
    public long run(TableConnections connections, Duration unusedFor) {
        Pass pass = new Pass(connections, unusedFor);
        while (!pass.isDone() && !Thread.currentThread().isInterrupted()) {
            pass.step();
        }
        return pass.deleted();
    }

    /** One walk through the table. Not thread-safe. */
    final class Pass {
        private final TableConnections connections;
        private final long ageMillis;
        private final List<String> found = new ArrayList<>();
        private @Nullable String next;
        private long pagesRead;
        private long deleted;

        Pass(TableConnections connections, Duration age) {
            this.connections = connections;
            ageMillis = (age.compareTo(LONGEST_AGE) > 0 ? LONGEST_AGE : age).toMillis();
        }

        /** Reads the next page, or deletes some of its rows. A step that has failed can be repeated. */
        void step() {
            if (found.isEmpty()) {
                String end = pages.next(connections, "prune", next, null);
                Query query = pages.select("name", next, end, unused(now), ageMillis);
                found.addAll(connections.uninterrupted(
                        "prune", SqlEffect.NONE, (db, since) -> db.query(query, row -> row.getString(1))));
                next = end;
                pagesRead++;
            } else {
                List<String> some = found.subList(0, Math.min(STEP, found.size()));
                Object parameter = names.apply(some);
                deleted += connections.uninterrupted(
                        "prune (which needs the DELETE privilege)",
                        SqlEffect.WRITE,
                        (db, since) -> db.update(delete, parameter, ageMillis));
                some.clear();
            }
        }

        boolean isDone() {
            return pagesRead > 0 && next == null && found.isEmpty();
        }

        long pagesRead() {
            return pagesRead;
        }

        long deleted() {
            return deleted;
        }
    }
}
