package dev.mortise.lock.mongodb;

import com.mongodb.WriteConcern;
import com.mongodb.client.MongoCollection;
import com.mongodb.client.model.Filters;
import com.mongodb.client.model.Updates;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.spi.StoreUri;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.TcpProxy;
import java.io.IOException;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;
import org.bson.Document;

/** The kit's store: a standalone server behind a proxy. {@link ReplicaSetStore} adds the faults of members. */
class MongoStore implements Store, Faults {
    private final List<MongoServer> servers;
    private final List<TcpProxy> proxies;

    MongoStore(List<MongoServer> servers, List<TcpProxy> proxies) {
        this.servers = servers;
        this.proxies = proxies;
    }

    static MongoStore standalone() throws IOException {
        MongoServer server = new MongoServer();
        return new MongoStore(List.of(server), List.of(new TcpProxy(server.port())));
    }

    /** Returns the server that accepts writes, once all servers are healthy. */
    MongoServer primary() {
        servers.get(0).process.await(servers.get(0)::isPrimary);
        return servers.get(0);
    }

    static MongoCollection<Document> locksIn(MongoServer server) {
        return server.admin()
                .getDatabase("mortise")
                .getCollection("mortise_locks")
                .withWriteConcern(WriteConcern.MAJORITY);
    }

    @Override
    public Optional<String> uri() {
        return Optional.of("mongodb://127.0.0.1:" + proxies.get(0).port());
    }

    @Override
    public LockBackend connect() {
        return connect(Duration.ofSeconds(3));
    }

    @Override
    public LockBackend connect(Duration callTimeout) {
        return alwaysCombining(uri().orElseThrow(), callTimeout);
    }

    /** A backend that combines even two concurrent calls, so that a test needs no heavy load. */
    static LockBackend alwaysCombining(String uri, Duration callTimeout) {
        Requests requests = new Requests(uri, new UriClient(StoreUri.parse(uri, Map.of()), callTimeout), callTimeout);
        return new CombiningBackend(requests, BackendContext.of(System::nanoTime, callTimeout), 0).checked();
    }

    @Override
    public void evict(String name) {
        locksIn(primary()).updateOne(Filters.eq(name), Updates.set("owner", ""));
    }

    @Override
    public Map<String, String> about() {
        return Map.of("store", servers.size() == 1 ? "MongoDB, standalone" : "MongoDB, three members");
    }

    @Override
    public Optional<Faults> faults() {
        return Optional.of(this);
    }

    @Override
    public void delayReplies(Duration by) {
        proxies.forEach(proxy -> proxy.delayReplies(by));
    }

    @Override
    public BooleanSupplier loseReply() {
        return TcpProxy.loseReplyTo(request -> request.contains("mortise_locks"), proxies);
    }

    @Override
    public Optional<AutoCloseable> holdUp(String name) {
        proxies.forEach(proxy -> proxy.requests(TcpProxy.Mode.HOLD));
        return Optional.of(() -> proxies.forEach(proxy -> proxy.requests(TcpProxy.Mode.PASS)));
    }

    @Override
    public List<TcpProxy> clientProxies() {
        return proxies;
    }

    @Override
    public void heal() {
        proxies.forEach(TcpProxy::heal);
    }

    @Override
    public Set<Fault> possible() {
        Set<Fault> faults = EnumSet.of(Fault.SERVER_STOPPED, Fault.SERVER_KILLED, Fault.DATA_LOST);
        faults.addAll(TcpProxy.FAULTS);
        return faults;
    }

    @Override
    public Map<StoreEvent, String> impossible() {
        String reason = "a standalone server has no other members";
        return servers.size() > 1 ? Map.of() : Map.of(StoreEvent.FAILOVER, reason, StoreEvent.MINORITY_LOSS, reason);
    }

    @Override
    public AutoCloseable begin(Fault fault) {
        return switch (fault) {
            case SERVER_STOPPED -> pause(servers);
            case SERVER_KILLED -> kill(servers);
            case DATA_LOST -> {
                // The members keep their configuration, but no client returns before the locks are gone.
                proxies.forEach(proxy -> proxy.refuse(true));
                AutoCloseable restart = kill(servers);
                yield () -> {
                    restart.close();
                    locksIn(primary()).drop();
                    heal();
                };
            }
            default -> TcpProxy.begin(fault, proxies);
        };
    }

    final AutoCloseable pause(List<MongoServer> some) {
        some.forEach(server -> server.process.signal("STOP"));
        return () -> {
            some.forEach(server -> server.process.signal("CONT"));
            primary();
        };
    }

    final AutoCloseable kill(List<MongoServer> some) {
        some.forEach(server -> server.process.kill());
        return () -> {
            some.parallelStream().forEach(MongoServer::start);
            primary();
        };
    }

    @Override
    public void close() throws IOException {
        proxies.forEach(TcpProxy::close);
        servers.forEach(MongoServer::close);
    }
}
