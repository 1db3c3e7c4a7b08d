package dev.mortise.lock.internal.call;

/**
 * The errors with which databases fail a check of the fence. {@code lock-jdbc} and the Spring starter share them. The
 * methods take the state and the vendor's code of an {@code SQLException}, because this module does not require
 * {@code java.sql}.
 */
public final class FenceErrors {
    /** The standard state of a serialization failure. */
    public static final String CONFLICT = "40001";

    /** MySQL's driver gives it the state of a conflict. */
    public static final int MYSQL_LOCK_TIMEOUT = 1205;

    private static final int MARIADB_ROW_CHANGED = 1020;
    private static final int H2_ROW_CHANGED = 90131;

    private FenceErrors() {}

    /** Whether another transaction has passed the fence since this one's snapshot. */
    public static boolean isConflict(String state, int code) {
        return (state.equals(CONFLICT) && code != MYSQL_LOCK_TIMEOUT)
                || code == MARIADB_ROW_CHANGED
                || code == H2_ROW_CHANGED;
    }
}
