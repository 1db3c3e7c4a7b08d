package dev.mortise.lock.redis.internal.connection;

import java.time.Duration;
import java.util.NoSuchElementException;
import java.util.function.Supplier;
import redis.clients.jedis.Connection;
import redis.clients.jedis.ConnectionPool;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.exceptions.JedisException;
import redis.clients.jedis.providers.ConnectionProvider;
import redis.clients.jedis.util.Pool;

/** The one server that the application's pool or provider currently connects to. */
public final class ApplicationPool implements Servers {
    private static final HostAndPort SERVER = new HostAndPort("the server of the application's client", 0) {
        private static final long serialVersionUID = 1;

        @Override
        public String toString() {
            return getHost();
        }
    };

    private final Supplier<Connection> borrow;
    private final Runnable closeIdle;
    private final boolean canFailOver;

    public ApplicationPool(Pool<Connection> pool, Duration callTimeout) {
        borrow = () -> borrow(pool, callTimeout);
        closeIdle = pool::clear;
        canFailOver = false;
    }

    public ApplicationPool(ConnectionProvider provider) {
        borrow = provider::getConnection;
        closeIdle = () -> closeIdle(provider);
        canFailOver = true;
    }

    @Override
    public HostAndPort master(int slot) {
        return SERVER;
    }

    @Override
    public Connection borrow(HostAndPort server) {
        return borrow.get();
    }

    /**
     * Borrows with a shorter limit than the call's. An abandoned attempt would otherwise keep a thread and take the
     * next free connection.
     */
    static Connection borrow(Pool<Connection> pool, Duration callTimeout) {
        Duration most = callTimeout.dividedBy(4).multipliedBy(3);
        Duration own = pool.getMaxWaitDuration();
        Duration wait = own.isNegative() || own.compareTo(most) > 0 ? most : own;
        try {
            Connection connection = pool.borrowObject(wait);
            if (pool instanceof ConnectionPool handling) {
                connection.setHandlingPool(handling);
            }
            return connection;
        } catch (NoSuchElementException e) {
            throw new ConnectFailure(
                    "the pool of the application's client had no free connection within " + wait.toMillis() + " ms",
                    "increase the pool size (maxTotal), or find out what holds its connections",
                    e);
        } catch (JedisException e) {
            throw e;
        } catch (Exception e) {
            throw new JedisException("the pool of the application's client: " + e.getMessage(), e);
        }
    }

    @Override
    public void closeIdle(HostAndPort server) {
        closeIdle.run();
    }

    static void closeIdle(ConnectionProvider provider) {
        for (Object each : provider.getConnectionMap().values()) {
            if (each instanceof Pool<?> pool) {
                pool.clear();
            } else if (each instanceof Connection borrowed) {
                // A provider that hides its pool returns a borrowed connection here, which must be given back.
                borrowed.close();
            }
        }
    }

    @Override
    public boolean canFailOver() {
        return canFailOver;
    }
}
