package dev.mortise.lock.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.Holds;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.etcd.Clients.Via;
import dev.mortise.lock.etcd.internal.transport.Connections;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.api.KVGrpc;
import io.etcd.jetcd.api.LeaseGrpc;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Server;
import io.grpc.ServerCall;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.netty.NettyServerBuilder;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Wiping, replacing and restoring members gives no second holder, costs no lease and leaves no lock blocked. */
@Thorough
class MaintenanceTest {
    private static final Duration LEASE = Duration.ofMinutes(10);

    private final Clients clients = new Clients();
    private final List<EtcdServer> servers = new ArrayList<>();

    @AfterEach
    void close() {
        clients.close();
        servers.forEach(EtcdServer::close);
    }

    private EtcdServer server() {
        EtcdServer server = new EtcdServer();
        servers.add(server);
        return server;
    }

    private static Optional<Grant> tryAcquire(LockBackend by, String name) throws InterruptedException {
        return by.acquire(Holds.claim(name, LEASE), Duration.ZERO).grant();
    }

    @ParameterizedTest
    @EnumSource
    void aWipedMemberThatFormsItsOwnClusterIsNotUsed(Via via) throws Exception {
        servers.addAll(EtcdCluster.direct(3));
        int[] ports = servers.stream().mapToInt(EtcdServer::port).toArray();
        LockBackend holder = clients.backend(via, ports);
        LockBackend rival = clients.backend(via, ports);
        LockBackend stranded = clients.backend(via, ports[0]);
        Grant held = tryAcquire(holder, "a").orElseThrow();
        assertThat(holder.advance(held.claim(), 0, 7)).isEmpty();

        servers.get(0).restartAsOwnCluster();
        servers.forEach(EtcdServer::awaitHealth);
        await().atMost(Duration.ofMinutes(1))
                .untilAsserted(() -> assertThatThrownBy(() -> tryAcquire(stranded, "a"))
                        .isInstanceOf(LockStoreException.class)
                        .hasMessageContaining("another cluster"));

        for (int i = 0; i < 10; i++) {
            assertThat(tryAcquire(rival, "a")).isEmpty();
            assertThat(rival.advance(Holds.claim("a", LEASE), 0, 7)).hasValue(7);
            assertThat(holder.renew(List.of(held)).live()).hasSize(1);
            assertThat(rival.release(tryAcquire(rival, "b").orElseThrow().claim()))
                    .isTrue();
        }
        if (via == Via.URI) {
            assertThatThrownBy(() -> clients.backend(via, ports)).hasMessageContaining("two clusters");
        } else {
            Client jetcd = connectedToTwoClusters(ports);
            assertThatThrownBy(() -> EtcdLocks.over(jetcd)).hasMessageContaining("two clusters");
        }
    }

    /** jetcd sends requests only to the members that it has connected to, so the backend cannot check the others. */
    private Client connectedToTwoClusters(int... ports) {
        Client jetcd = clients.jetcd(ports);
        ByteSequence key = ByteSequence.from("any", StandardCharsets.UTF_8);
        Set<Long> clusters = new HashSet<>();
        await().atMost(Duration.ofMinutes(1)).until(() -> {
            clusters.add(jetcd.getKVClient().get(key).get().getHeader().getClusterId());
            return clusters.size() == 2;
        });
        return jetcd;
    }

    /** The stub server refuses requests as a learner of etcd 3.6 does. Earlier versions use UNAVAILABLE. */
    @ParameterizedTest
    @EnumSource
    void learnerIsSkipped(Via via) throws Exception {
        NettyServerBuilder builder = NettyServerBuilder.forAddress(new InetSocketAddress("127.0.0.1", 0));
        for (var service : List.of(KVGrpc.getServiceDescriptor(), LeaseGrpc.getServiceDescriptor())) {
            ServerServiceDefinition.Builder refusing = ServerServiceDefinition.builder(service);
            service.getMethods().forEach(method -> refuse(refusing, method));
            builder.addService(refusing.build());
        }
        Server learner = builder.build().start();
        try {
            LockBackend backend = clients.backend(via, learner.getPort(), server().port());
            for (int i = 0; i < 5; i++) {
                Grant held = tryAcquire(backend, "a").orElseThrow();
                assertThat(backend.renew(List.of(held)).live()).hasSize(1);
                assertThat(backend.holder("a")).isPresent();
                backend.release(held.claim());
            }
        } finally {
            learner.shutdownNow();
        }
    }

    private static <Q, R> void refuse(ServerServiceDefinition.Builder service, MethodDescriptor<Q, R> method) {
        service.addMethod(method, (call, headers) -> {
            call.close(
                    Status.FAILED_PRECONDITION.withDescription("etcdserver: rpc not supported for learner"),
                    new Metadata());
            return new ServerCall.Listener<>() {};
        });
    }

    @Test
    void aReleasedKeyThatARestoreBringsBackIsDeleted() throws Exception {
        EtcdServer server = server();
        try (Client namespaced = Client.builder()
                .endpoints("http://127.0.0.1:" + server.port())
                .namespace(ByteSequence.from("mortise/", StandardCharsets.UTF_8))
                .build()) {
            // The test renews by hand and moves the clock, so the restore may take any time.
            AtomicLong clock = new AtomicLong();
            BackendContext context = BackendContext.of(clock::get, Duration.ofSeconds(3));
            try (LockBackend byUri = new Intercepted(
                                    List.of(new Connections.Address("127.0.0.1", server.port())), context)
                            .backend;
                    LockBackend byJetcd = EtcdLocks.over(namespaced, StoredLayout.PREFIX, context)) {
                Map<LockBackend, Grant> kept = new HashMap<>();
                Map<LockBackend, Grant> released = new HashMap<>();
                for (LockBackend each : List.of(byUri, byJetcd)) {
                    kept.put(each, tryAcquire(each, "kept").orElseThrow());
                    released.put(each, tryAcquire(each, "released").orElseThrow());
                }
                Path snapshot = server.snapshot();
                released.forEach((backend, grant) -> backend.release(grant.claim()));
                server.kill();
                server.restore(snapshot);
                server.start();
                assertThat(server.count("mortise/")).isEqualTo(8);

                await().atMost(Duration.ofSeconds(30)).ignoreExceptions().until(() -> {
                    kept.forEach((backend, grant) ->
                            assertThat(backend.renew(List.of(grant)).live()).hasSize(1));
                    clock.addAndGet(LEASE.toNanos() / 3);
                    return server.count("mortise/") == 4;
                });

                for (LockBackend each : kept.keySet()) {
                    assertThat(tryAcquire(each, "released")).isPresent();
                    assertThat(each.renew(List.of(kept.get(each))).live()).hasSize(1);
                }
            }
        }
    }
}
