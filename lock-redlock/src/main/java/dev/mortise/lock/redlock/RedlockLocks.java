package dev.mortise.lock.redlock;

import dev.mortise.lock.internal.StoreAddress;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Providers;
import dev.mortise.lock.spi.StoreUri;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import org.redisson.api.RedissonClient;

/**
 * Locks over the application's own Redisson clients, and what an operator of a deployment does.
 *
 * <pre>{@code
 * LockClient locks = LockClient.builder(RedlockLocks.over(List.of(client1, client2, client3))).build();
 * }</pre>
 */
public final class RedlockLocks {
    /** The longest that a client gives a call by itself. */
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(3);

    private RedlockLocks() {}

    /**
     * Locks for leases of up to 30 seconds, with the terms of the deployment, or the default ones for a new deployment.
     *
     * @see #over(List, Map, BackendContext)
     */
    public static LockBackend over(List<RedissonClient> clients) {
        return over(clients, Map.of(), BackendContext.of(System::nanoTime, CALL_TIMEOUT));
    }

    /**
     * Locks in a majority of the servers of these clients. Connects at once; for a new deployment that takes as long as
     * the longest lease.
     *
     * <p>The clients stay the caller's and are not closed. Each must be of a single server, a master that is independent of
     * the others, and must have {@code retryAttempts} 0: a client that repeats commands by itself is refused. Redisson
     * sends a call over any connection of its pool, so that the release of an acquire that was not answered can overtake
     * it; the lock then stays taken for a lease at that server. Clients opened by a {@code redlock://} URI do not have
     * that, and need two threads instead of some 250.
     *
     * @param clients an odd number from 3 to 9
     * @param options {@code attempt}, {@code longest-lease} and {@code accept-eviction}, as in a URI
     * @param context the ticker of the client, and its call timeout: best at most a quarter of its shortest lease
     * @throws IllegalArgumentException if clients or options make no sense
     * @throws dev.mortise.lock.LockStoreException if the servers cannot be used; says what to do
     */
    public static LockBackend over(List<RedissonClient> clients, Map<String, String> options, BackendContext context) {
        return Libraries.using(() -> open(clients, options, context));
    }

    private static LockBackend open(List<RedissonClient> clients, Map<String, String> options, BackendContext context) {
        List<Transport> transports = new ArrayList<>();
        StringJoiner store = new StringJoiner(",", "redlock://", "");
        for (RedissonClient client : clients) {
            Transport transport = new ClientTransport(transports.size() + 1, client);
            transports.add(transport);
            store.add(transport.name());
        }
        Opening.requireCount(transports.size(), "the list of clients");
        List<String> known = List.of(Opening.ATTEMPT.name(), Opening.LONGEST.name(), Opening.ACCEPT_EVICTION.name());
        for (String name : options.keySet()) {
            if (!known.contains(name)) {
                throw new IllegalArgumentException(
                        "unknown option " + Claim.printable(name) + "; known: " + String.join(", ", known));
            }
        }
        boolean acceptEviction = Opening.ACCEPT_EVICTION.parse(
                options.getOrDefault(Opening.ACCEPT_EVICTION.name(), Opening.ACCEPT_EVICTION.fallback()));
        Duration attempt =
                Opening.ATTEMPT.parse(options.getOrDefault(Opening.ATTEMPT.name(), Opening.ATTEMPT.fallback()));
        Duration longest =
                Opening.LONGEST.parse(options.getOrDefault(Opening.LONGEST.name(), Opening.LONGEST.fallback()));
        Connections timer = new Connections();
        return new Opening(
                        store.toString(),
                        Opening.terms(attempt, longest),
                        options.containsKey(Opening.ATTEMPT.name()) || options.containsKey(Opening.LONGEST.name()),
                        acceptEviction,
                        context,
                        timer.alarm(),
                        List.of(),
                        (hosts, timeout) -> transports,
                        timer::close)
                .open();
    }

    /**
     * An operator's act: gives every server of this deployment that has no memory a new one, and lets it vote at once. For
     * a new deployment, which otherwise waits for as long as the longest lease; and for one that has lost the memory of so
     * many servers that the others cannot mend it.
     *
     * <p>The caller answers for it that no lock is held whose holder counts on what these servers have forgotten: such a
     * lock can get a second holder. Tokens are safe: the second holder's is larger.
     *
     * @param uri a {@code redlock://} URI, or {@code redlocks://} for TLS
     * @param options more options of the URI, {@code user} and {@code password} among them
     * @return what was done, a line for each server
     * @throws IllegalArgumentException if URI or options make no sense
     * @throws dev.mortise.lock.LockStoreException if fewer than a majority of the servers answer, or they differ
     */
    public static List<String> initialise(String uri, Map<String, String> options) {
        return Libraries.using(() -> opening(uri, options).initialise());
    }

    /**
     * Replaces a server while locks are held. The servers that the URI names become the members, and any other loses its
     * vote at once. A new server votes one longest lease after this returns. The call may be repeated after a failure.
     *
     * <p>It also connects to the old server with the same login, and retires it. A failure of that step is a logged warning.
     *
     * @param uri the new list: as long as the old one, with a majority of the old members and otherwise empty servers
     * @param options more options of the URI, {@code user} and {@code password} among them
     * @return what was done, a line for each server
     * @throws IllegalArgumentException if URI or options make no sense
     * @throws dev.mortise.lock.LockStoreException if a listed server does not respond, or the list is not as described
     */
    public static List<String> replace(String uri, Map<String, String> options) {
        return Libraries.using(() -> opening(uri, options).replace());
    }

    private static Opening opening(String uri, Map<String, String> options) {
        StoreUri parsed = new StoreAddress(uri, options, Providers.find()).withSecrets();
        for (String name : parsed.options().keySet()) {
            if (Opening.OPTIONS.stream().noneMatch(o -> o.name().equals(name))) {
                throw new IllegalArgumentException("unknown option " + Claim.printable(name));
            }
        }
        return Opening.of(parsed, BackendContext.of(System::nanoTime, CALL_TIMEOUT));
    }
}
