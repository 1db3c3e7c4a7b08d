package dev.mortise.lock.etcd;

/**
 * A stored key.
 *
 * @param created its create revision
 * @param lease its etcd lease; 0 for none
 */
record Entry(String key, String value, long created, long lease) {}
