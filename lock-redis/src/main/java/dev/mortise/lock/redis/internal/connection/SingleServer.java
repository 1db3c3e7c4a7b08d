package dev.mortise.lock.redis.internal.connection;

import redis.clients.jedis.Connection;
import redis.clients.jedis.ConnectionPool;
import redis.clients.jedis.HostAndPort;

/** The pool behind {@code redis://}. Each new connection resolves the host name again. */
public final class SingleServer implements Servers {
    private final HostAndPort address;
    private final ConnectionPool pool;

    public SingleServer(HostAndPort address, ClientConfig config) {
        this.address = address;
        pool = new ConnectionPool(address, config, ClientConfig.pool());
    }

    @Override
    public HostAndPort master(int slot) {
        return address;
    }

    @Override
    public Connection borrow(HostAndPort server) {
        return pool.getResource();
    }

    @Override
    public void closeIdle(HostAndPort server) {
        pool.clear();
    }

    @Override
    public boolean canFailOver() {
        return false;
    }

    @Override
    public void close() {
        pool.close();
    }
}
