package dev.mortise.lock.etcd;

import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.internal.TlsOptions;
import io.etcd.jetcd.api.AuthGrpc;
import io.etcd.jetcd.api.AuthenticateRequest;
import io.grpc.Attributes;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.ClientStreamTracer;
import io.grpc.ConnectivityState;
import io.grpc.ForwardingClientCall;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.netty.GrpcSslContexts;
import io.grpc.netty.NettyChannelBuilder;
import io.grpc.stub.ClientCalls;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.nio.NioIoHandler;
import io.netty.channel.socket.nio.NioSocketChannel;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.handler.ssl.SslProvider;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;

/**
 * One gRPC channel per server on a single event loop, with login and failover. If a server refuses, hangs or has lost
 * its quorum, the call moves to the next one. Thread-safe.
 */
final class Connections {
    private static final Logger LOG = System.getLogger(Connections.class.getName());

    private static final Metadata.Key<String> TOKEN = Metadata.Key.of("token", Metadata.ASCII_STRING_MARSHALLER);

    /** Tells a server to end a stream, and not to be silent, when it has lost the leader. */
    private static final Metadata.Key<String> HAS_LEADER =
            Metadata.Key.of("hasleader", Metadata.ASCII_STRING_MARSHALLER);

    private static final long FIRST_PAUSE = TimeUnit.MILLISECONDS.toNanos(5);
    private static final long LONGEST_PAUSE = TimeUnit.MILLISECONDS.toNanos(200);

    private final String shown;
    private final List<Server> servers = new ArrayList<>();
    private final EventLoopGroup loop = new MultiThreadIoEventLoopGroup(
            1, new DefaultThreadFactory("mortise-etcd", true), NioIoHandler.newFactory());
    private final @Nullable String user;
    private final @Nullable String password;
    private final Failures.Kind kind;

    /** The time that one server gets before a call moves to the next. */
    private final long share;

    /** The current server, modulo the number of servers. */
    private final AtomicInteger at = new AtomicInteger();

    private volatile @Nullable String token;
    private volatile boolean closed;

    record Server(String shown, ManagedChannel channel) {}

    /** Where a server is. */
    record Address(String host, int port) {
        @Override
        public String toString() {
            return (host.indexOf(':') >= 0 ? "[" + host + "]" : host) + ":" + port;
        }
    }

    /** A response, and whether an earlier attempt may have taken effect. */
    record Reply<R>(R value, boolean again) {}

    /**
     * Connects to nothing yet.
     *
     * @param shown the store as people know it
     * @param tls null for none
     */
    Connections(
            String shown,
            List<Address> addresses,
            @Nullable String user,
            @Nullable String password,
            @Nullable TlsOptions tls,
            Duration callTimeout) {
        this.shown = shown;
        this.user = user;
        this.password = password;
        kind = tls == null
                ? Failures.Kind.PLAIN
                : tls.identity().isPresent() ? Failures.Kind.IDENTITY : Failures.Kind.SECURE;
        share = callTimeout.toNanos() / 3;
        SslContext ssl = tls == null ? null : sslContext(tls);
        for (Address address : addresses) {
            NettyChannelBuilder builder = NettyChannelBuilder.forAddress(address.host(), address.port())
                    .eventLoopGroup(loop)
                    .channelType(NioSocketChannel.class)
                    .directExecutor()
                    .disableRetry()
                    .disableServiceConfigLookUp()
                    // Detects dead connections. etcd refuses pings more frequent than every five seconds.
                    .keepAliveTime(10, TimeUnit.SECONDS)
                    .keepAliveTimeout(Math.max(1, callTimeout.toMillis()), TimeUnit.MILLISECONDS);
            if (ssl == null) {
                builder.usePlaintext();
            } else {
                builder.sslContext(ssl);
            }
            servers.add(new Server(address.toString(), builder.build()));
        }
    }

    private static SslContext sslContext(TlsOptions tls) {
        SslContextBuilder builder = GrpcSslContexts.configure(SslContextBuilder.forClient(), SslProvider.JDK);
        tls.trust().ifPresent(builder::trustManager);
        tls.identity().ifPresent(builder::keyManager);
        try {
            return builder.build();
        } catch (SSLException e) {
            throw new IllegalArgumentException("TLS cannot be used: " + e.getMessage(), e);
        }
    }

    String shown() {
        return shown;
    }

    long share() {
        return share;
    }

    List<Server> servers() {
        return List.copyOf(servers);
    }

    /** Identifies the current server for {@link #server} and {@link #leaveServer}. It grows with each failover. */
    int position() {
        return at.get();
    }

    Server server(int position) {
        return servers.get(Math.floorMod(position, servers.size()));
    }

    void use(Server server) {
        at.set(servers.indexOf(server));
    }

    StoreFailure classify(Throwable failure, Server server, boolean sent) {
        return Failures.of(failure, server.shown(), sent, kind);
    }

    /** Moves to the next server, unless another call already has. */
    void leaveServer(int seen) {
        if (servers.size() > 1) {
            boolean unused = at.compareAndSet(seen, seen + 1);
        }
    }

    /**
     * Tries the servers in turn until one responds.
     *
     * @param again whether the request may be resent after it may have taken effect
     */
    <Q, R> Reply<R> call(MethodDescriptor<Q, R> method, Q request, boolean again, Deadline limit)
            throws StoreFailure, InterruptedException {
        StoreFailure met = null;
        boolean limbo = false;
        boolean loggedIn = false;
        long pause = FIRST_PAUSE;
        while (true) {
            if (closed) {
                throw StoreFailure.closed();
            }
            int seen = at.get();
            Server server = server(seen);
            if (limit.isOver()) {
                throw Failures.late(server.shown(), limbo, met);
            }
            try {
                R value = ask(server, method, request, servers.size() == 1 ? limit : limit.part(share));
                return new Reply<>(value, limbo);
            } catch (StoreFailure e) {
                if (e instanceof Failures.StaleToken && user != null && !loggedIn) {
                    loggedIn = true;
                    logIn(Integer.MAX_VALUE, limit);
                    continue;
                }
                if (!e.isUnavailable()) {
                    if (servers.size() == 1 || !e.isConnectionFailure() || limit.left() < share) {
                        throw e;
                    }
                }
                leaveServer(seen);
                limbo |= e.mayHaveTakenEffect();
                met = met != null && limit.isOver() ? met : e;
                if (e.mayHaveTakenEffect() && !again) {
                    throw e;
                }
                limit.pause(Math.min(pause, Math.max(0, limit.left() / 2)));
                pause = Math.min(LONGEST_PAUSE, pause * 2);
            }
        }
    }

    /** One request to one server. */
    private <Q, R> R ask(Server server, MethodDescriptor<Q, R> method, Q request, Deadline limit)
            throws StoreFailure, InterruptedException {
        Sent sent = new Sent();
        // A gRPC deadline would cost a timer per request, so the call is cancelled here instead.
        CallOptions options = CallOptions.DEFAULT.withStreamTracerFactory(sent);
        Future<R> answer = ClientCalls.futureUnaryCall(open(server, method, options, false), request);
        boolean answered = false;
        try {
            R value = limit.await(answer);
            answered = true;
            if (value == null) {
                boolean unused = answer.cancel(true);
                throw Failures.late(server.shown(), sent.maybe, null);
            }
            return value;
        } catch (ExecutionException e) {
            answered = true;
            if (closed) {
                throw new StoreFailure("this client of the store was closed", "open another", sent.maybe, e.getCause());
            }
            Throwable cause = e.getCause();
            throw Failures.of(cause == null ? e : cause, server.shown(), sent.maybe, kind);
        } finally {
            if (!answered) {
                boolean unused = answer.cancel(true);
            }
        }
    }

    <Q, R> ClientCall<Q, R> open(Server server, MethodDescriptor<Q, R> method, CallOptions options, boolean stream) {
        ManagedChannel channel = server.channel();
        if (channel.getState(false) == ConnectivityState.TRANSIENT_FAILURE) {
            // gRPC would back off for seconds or minutes.
            channel.resetConnectBackoff();
        }
        return new ForwardingClientCall.SimpleForwardingClientCall<Q, R>(channel.newCall(method, options)) {
            @Override
            public void start(Listener<R> listener, Metadata headers) {
                String known = token;
                // A server refuses even a login if it carries a stale token.
                if (known != null && method != AuthGrpc.getAuthenticateMethod()) {
                    headers.put(TOKEN, known);
                }
                if (stream) {
                    headers.put(HAS_LEADER, "true");
                }
                super.start(listener, headers);
            }
        };
    }

    /** Records whether a call reached a connection. Before that it can have had no effect. */
    private static final class Sent extends ClientStreamTracer.Factory {
        volatile boolean maybe;

        @Override
        public ClientStreamTracer newClientStreamTracer(ClientStreamTracer.StreamInfo info, Metadata headers) {
            return new ClientStreamTracer() {
                @Override
                public void streamCreated(Attributes transport, Metadata all) {
                    maybe = true;
                }
            };
        }
    }

    /** Obtains an auth token. */
    void logIn(int tries, Deadline limit) throws StoreFailure, InterruptedException {
        if (user == null) {
            return;
        }
        AuthenticateRequest request = AuthenticateRequest.newBuilder()
                .setName(user)
                .setPassword(password == null ? "" : password)
                .build();
        StoreFailure met = null;
        for (int i = 1; ; i++) {
            int seen = at.get();
            Server server = server(seen);
            if (limit.isOver()) {
                throw Failures.late(server.shown(), false, met);
            }
            try {
                token = ask(
                                server,
                                AuthGrpc.getAuthenticateMethod(),
                                request,
                                servers.size() == 1 ? limit : limit.part(share))
                        .getToken();
                return;
            } catch (StoreFailure e) {
                if (String.valueOf(e.getMessage()).contains("authentication is not enabled")) {
                    LOG.log(Level.WARNING, shown + ": user and password are given, and nobody asks for them");
                    return;
                }
                if (!e.isUnavailable() || i == tries) {
                    throw e;
                }
                met = e;
                leaveServer(seen);
                limit.pause(FIRST_PAUSE);
            }
        }
    }

    boolean isClosed() {
        return closed;
    }

    void close(Runnable cancelStreams) {
        closed = true;
        cancelStreams.run();
        servers.forEach(server -> server.channel().shutdownNow());
        boolean interrupted = false;
        for (Server server : servers) {
            try {
                // Channels log errors if their event loop ends first.
                boolean unused = server.channel().awaitTermination(1, TimeUnit.SECONDS);
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
        Future<?> unused = loop.shutdownGracefully(0, 1, TimeUnit.SECONDS);
    }
}
