package dev.mortise.lock.jdbc.internal.sql;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.call.ClockTokens;
import dev.mortise.lock.spi.Holder;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/** A name's row, as {@link StatementTexts#lookUp} returns it. */
public final class Row {
    private final int format;
    private final @Nullable String strategy;
    public final @Nullable String owner;
    final long token;

    /** The lease in milliseconds. {@link #remaining} has the same unit. */
    public final long leaseMillis;

    public final long remaining;
    private final long untilMillis;

    public Row(ResultSet row) throws SQLException {
        format = row.getInt(1);
        strategy = row.getString(2);
        owner = row.getString(3);
        token = row.getLong(4);
        leaseMillis = row.getLong(5);
        remaining = row.getLong(6);
        untilMillis = row.getLong(7);
    }

    public boolean live() {
        return owner != null && remaining > 0;
    }

    /** The holder of a row that the database found live. */
    public Holder holder() {
        Holder holder = Holder.of(
                String.valueOf(owner),
                token,
                Duration.ofMillis(Math.max(0, remaining)),
                Duration.ofMillis(leaseMillis));
        return ClockTokens.dated(holder, untilMillis - remaining);
    }

    public boolean hasKnownFormat() {
        return format == StoredLayout.FORMAT
                && (StoredLayout.TABLE.equals(strategy) || StoredLayout.ADVISORY.equals(strategy));
    }

    /** Refuses a row of an unknown format or strategy. */
    void requireKnownFormat(String store, String operation) {
        if (!hasKnownFormat()) {
            throw new LockStoreException(
                    store,
                    operation + ": its row has format " + format + " and strategy " + strategy
                            + ", but this client supports format " + StoredLayout.FORMAT + " and strategy "
                            + StoredLayout.TABLE
                            + " or " + StoredLayout.ADVISORY,
                    "use the same version of Mortise in all clients of this store",
                    /* mayHaveTakenEffect= */ false,
                    null);
        }
    }
}
