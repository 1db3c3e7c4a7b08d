/** Requests to etcd over gRPC or jetcd, with their retries, logins and watches. */
@NullMarked
package dev.mortise.lock.etcd.internal.transport;

import org.jspecify.annotations.NullMarked;
