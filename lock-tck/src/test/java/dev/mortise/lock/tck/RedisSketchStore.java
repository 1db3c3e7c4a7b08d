package dev.mortise.lock.tck;

import dev.mortise.lock.Ports;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.io.IOException;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/** A Redis server that keeps its data over a restart, behind a proxy, with clients that are {@link RedisSketch}es. */
class RedisSketchStore implements Store, Faults {
    private final ServerProcess server = new ServerProcess();
    private final int port = Ports.free();
    private final TcpProxy network = new TcpProxy(port);
    private final @Nullable RedisBug bug;
    private volatile boolean restarted;

    /** The backend is correct if {@code bug} is null. */
    RedisSketchStore(@Nullable RedisBug bug) throws IOException {
        this.bug = bug;
        start();
    }

    private void start() {
        int logged = restarted ? server.log().length() : 0;
        server.start(
                attempt -> new ProcessBuilder(
                        "redis-server",
                        "--port",
                        "" + port,
                        "--bind",
                        "127.0.0.1",
                        "--dir",
                        server.folder().toString(),
                        "--save",
                        "",
                        "--appendonly",
                        bug == RedisBug.REMEMBERS_RECORDS ? "no" : "yes"),
                () -> server.log().indexOf("Ready to accept", logged) >= 0);
    }

    @Override
    public RedisSketch connect() {
        return connect(Duration.ofSeconds(3));
    }

    @Override
    public RedisSketch connect(Duration callTimeout) {
        return new RedisSketch(network.port(), bug, BackendContext.of(System::nanoTime, callTimeout));
    }

    @Override
    public void evict(String name) {
        try (RedisSketch direct =
                new RedisSketch(port, null, BackendContext.of(System::nanoTime, Duration.ofSeconds(3)))) {
            direct.send("HDEL", name, "owner", "until");
        }
    }

    @Override
    public Map<String, String> about() {
        return Map.of("store", "a sketch on Redis, " + (bug == null ? "correct" : bug));
    }

    @Override
    public Optional<String> uri() {
        return Optional.of("sketch-redis://here/" + network.port() + "/" + bug);
    }

    @Override
    public Optional<Faults> faults() {
        return Optional.of(this);
    }

    @Override
    public void delayReplies(Duration by) {
        network.delayReplies(by);
    }

    @Override
    public BooleanSupplier loseReply() {
        return network.loseReplyTo(request -> true);
    }

    @Override
    public void heal() {
        network.heal();
    }

    @Override
    public List<TcpProxy> clientProxies() {
        return List.of(network);
    }

    @Override
    public Set<Fault> possible() {
        return EnumSet.of(Fault.CONNECTIONS_BROKEN, Fault.SERVER_KILLED);
    }

    @Override
    public AutoCloseable begin(Fault fault) throws Exception {
        if (fault == Fault.CONNECTIONS_BROKEN) {
            return TcpProxy.begin(fault, List.of(network));
        }
        server.kill();
        restarted = true;
        return this::start;
    }

    @Override
    public void close() throws IOException {
        try (server) {
            network.close();
        }
    }
}
