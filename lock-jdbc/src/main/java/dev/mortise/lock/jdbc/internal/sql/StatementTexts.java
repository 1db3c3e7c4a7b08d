package dev.mortise.lock.jdbc.internal.sql;

/**
 * The statements for one name.
 *
 * @param acquire grants a name that has no row, is free or has expired, with a new token. For the current owner it
 *     restarts the lease and keeps the token. It never changes a row of an unknown format or strategy. Takes
 *     {@link LockStatements#acquireParameters}. Returns the token, or NULL or no row if it did nothing
 * @param lookUp takes the name, and returns format, strategy, owner or NULL, token, lease, remaining time and expiry.
 *     Writes nothing
 * @param release frees the name if this owner has it. Takes name and owner. Returns 1 if the claim was live, or 0 if it
 *     had expired
 * @param adopt replaces a live claim with the heir, with a new token. If the heir is already the live owner, it
 *     restarts the lease and keeps the token. Takes name, held owner, held token, heir and lease. Returns the token
 * @param clamp cuts this owner's expiry to one lease from now, if it is later. Takes name and owner. Returns one row if
 *     it did
 */
public record StatementTexts(
        String acquire,
        String lookUp,
        String release,
        String adopt,
        String clamp,
        Pruning pruning,
        Marks marks,
        Listing listing) {}
