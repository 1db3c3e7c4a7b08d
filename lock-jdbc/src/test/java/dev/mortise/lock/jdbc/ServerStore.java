package dev.mortise.lock.jdbc;

import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreUri;
import java.sql.Connection;
import java.time.Duration;
import java.util.Map;
import java.util.function.UnaryOperator;

/** A store in a server that has user accounts and supports both strategies. */
abstract class ServerStore extends TestStore {
    /** The port to which clients connect: the server's, or a proxy's. */
    final int port;

    final String strategy;

    ServerStore(int port, String strategy) {
        this.port = port;
        this.strategy = strategy;
    }

    /** Returns the clients' URL, without options. */
    abstract String url();

    /** Opens a client with the strategy {@code advisory} and this number of sessions for claims. */
    abstract LockBackend advisory(BackendContext context, int sessions, UnaryOperator<Connection> wrapping);

    @Override
    StoreUri uri() {
        return uri(Map.of("user", "test"));
    }

    /** Returns the store's URI with these options, and with no user unless they name one. */
    StoreUri uri(Map<String, String> more) {
        Map<String, String> options = options(Map.of());
        options.remove("user");
        options.putAll(more);
        return StoreUri.parse(url(), options);
    }

    /** Returns the store's URI for a user whose password is the user name. */
    StoreUri uri(String user) {
        return uri(Map.of("user", user, "password", user));
    }

    LockBackend client(String user, Duration callTimeout) {
        return opened(provider().open(uri(user), context(callTimeout)));
    }

    @Override
    LockBackend open(BackendContext context, UnaryOperator<Connection> wrapping) {
        return strategy.equals("table") ? super.open(context, wrapping) : advisory(context, SESSIONS, wrapping);
    }
}
