package dev.mortise.lock.etcd;

/**
 * A stored key.
 *
 * @param created its create revision
 * @param lease its etcd lease; 0 for none
 */
record Entry(String key, String value, long created, long lease) {
    boolean isMarker() {
        return StoredLayout.isMarker(key);
    }

    /** Whether this is a marker that never expires by itself. */
    boolean isPermanentMarker() {
        return lease == 0 && isMarker();
    }
}
