package dev.mortise.lock.internal;

import java.util.Set;

/** A backend that can name the software of its servers, for the kit's report. */
public interface ServerVersions {
    /**
     * The distinct products and versions, such as {@code Redis 7.0.15}. Omits servers that do not disclose theirs. May query
     * the store.
     *
     * @throws dev.mortise.lock.LockStoreException if the query fails
     */
    Set<String> serverVersions();
}
