package dev.mortise.lock.tck.internal.run;

import dev.mortise.lock.tck.TcpProxy;
import java.time.Duration;
import java.util.function.BiFunction;
import java.util.function.Predicate;

/**
 * The methods of {@link TcpProxy} that the rules need but that are not public API. Closing a result ends its effect.
 *
 * @param jitterRequests delays each request by a random time up to the given one
 * @param dropReplies discards the matching chunks from the server
 */
public record ProxyControls(
        BiFunction<TcpProxy, Duration, AutoCloseable> jitterRequests,
        BiFunction<TcpProxy, Predicate<String>, AutoCloseable> dropReplies) {}
