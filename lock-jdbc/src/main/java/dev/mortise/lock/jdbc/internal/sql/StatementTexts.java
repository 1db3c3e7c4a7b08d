package dev.mortise.lock.jdbc.internal.sql;

/**
 * The statements for one name.
 *
 * @param acquire takes a name that has no row, is free or has ended, for a new token; or starts the lease anew for the
 *     owner it has, under the same token. Else it does nothing, and answers nothing. Rows of an unknown format or strategy
 *     are neither. In: {@link LockStatements#acquireParameters}. Out: token, or NULL if it did nothing
 * @param lookUp in: name. Out: format, strategy, owner or NULL, token, lease, what is left of it. Writes nothing
 * @param release frees the name if it is this owner's. In: name, owner. Out: 1 if the claim was live, 0 if it had ended
 * @param adopt puts the heir into the place of the held claim if that is live, for a new token; or, if the heir is there
 *     already and live, starts its lease anew under the same token. In: name, held owner, held token, heir, lease. Out:
 *     token
 * @param clamp brings the end of this owner's claim back to one lease from now, if it lies further ahead. In: name,
 *     owner. Out: one row if it did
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
