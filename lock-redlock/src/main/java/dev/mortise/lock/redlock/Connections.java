package dev.mortise.lock.redlock;

import dev.mortise.lock.internal.call.TlsFailures;
import dev.mortise.lock.internal.config.TlsOptions;
import dev.mortise.lock.redlock.internal.protocol.Alarm;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.socket.nio.NioDatagramChannel;
import io.netty.resolver.dns.DnsAddressResolverGroup;
import io.netty.resolver.dns.DnsServerAddressStreamProviders;
import io.netty.util.HashedWheelTimer;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.redisson.client.RedisClientConfig;
import org.redisson.misc.RedisURI;

/** The resources that all connections of one client share: an I/O thread, a timer and a DNS resolver. */
final class Connections implements AutoCloseable {
    /** The resolution of timeouts. Each tick wakes the timer's thread. */
    private static final long TICK_MILLIS = 10;

    private final HashedWheelTimer timer = new HashedWheelTimer(
            new DefaultThreadFactory("mortise-redlock-timer", true), TICK_MILLIS, TimeUnit.MILLISECONDS);

    @SuppressWarnings("deprecation") // Netty 4.1 lacks the replacement.
    private final EventLoopGroup group =
            new io.netty.channel.nio.NioEventLoopGroup(1, new DefaultThreadFactory("mortise-redlock", true));

    private final DnsAddressResolverGroup resolver =
            new DnsAddressResolverGroup(NioDatagramChannel.class, DnsServerAddressStreamProviders.platformDefault());

    /** Returns the protocol's timer. Its tasks run on the timer's thread, so they must be short. */
    Alarm alarm() {
        return (nanos, work) -> {
            try {
                io.netty.util.Timeout timeout = timer.newTimeout(t -> work.run(), nanos, TimeUnit.NANOSECONDS);
                return timeout::cancel;
            } catch (IllegalStateException e) {
                return () -> {}; // The client is closed, so no caller is waiting.
            }
        };
    }

    /** Creates a connection to one server. It never resends, sends no periodic pings, and has no threads of its own. */
    ServerConnection connection(
            String host,
            int port,
            @Nullable TlsOptions tls,
            @Nullable String user,
            @Nullable Supplier<String> password,
            int database,
            long timeoutNanos) {
        String shown = (host.indexOf(':') >= 0 ? "[" + host + "]" : host) + ":" + port;
        int millis = (int) Math.max(1, timeoutNanos / 1_000_000);
        RedisClientConfig config = new RedisClientConfig();
        config.setAddress(new RedisURI(tls != null ? "rediss" : "redis", host, port));
        config.setTimer(timer)
                .setGroup(group)
                .setExecutor(group)
                .setResolverGroup(resolver)
                .setConnectTimeout(Math.max(millis, 5000)) // ServerConnection enforces its own timeouts.
                .setCommandTimeout(Math.max(millis, 5000))
                .setPingConnectionInterval(0)
                .setKeepAlive(true)
                .setTcpNoDelay(true)
                .setDatabase(database);
        if (user != null) {
            config.setUsername(user);
        }
        TlsFailures tlsFailures = null;
        if (tls != null) {
            tls.trust().ifPresent(config::setSslTrustManagerFactory);
            tls.identity().ifPresent(config::setSslKeyManagerFactory);
            tlsFailures = new TlsFailures(tls.identity().isPresent(), "redlock://");
        }
        return new ServerConnection(shown, config, password, tlsFailures, timer, timeoutNanos);
    }

    @Override
    public void close() {
        timer.stop();
        resolver.close();
        group.shutdownGracefully(0, 2, TimeUnit.SECONDS).awaitUninterruptibly(2, TimeUnit.SECONDS);
    }
}
