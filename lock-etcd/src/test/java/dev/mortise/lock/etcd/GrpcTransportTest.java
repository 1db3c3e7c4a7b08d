package dev.mortise.lock.etcd;

import dev.mortise.lock.Ports;
import dev.mortise.lock.etcd.internal.transport.Connections;
import dev.mortise.lock.etcd.internal.transport.GrpcTransport;
import dev.mortise.lock.etcd.internal.transport.Login;
import dev.mortise.lock.etcd.internal.transport.Transport;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;

/** Tests the gRPC transport without a server. */
class GrpcTransportTest {
    /**
     * Without a server, gRPC reports the end of a stream, and of other streams, inside the call that opens it. Two
     * threads that each open a stream must not deadlock.
     */
    @Test
    void streamsThatEndImmediatelyCauseNoDeadlock() throws Exception {
        List<Connections.Address> unreachable = List.of(
                new Connections.Address("127.0.0.1", Ports.free()), new Connections.Address("127.0.0.1", Ports.free()));
        Connections connections = new Connections("etcd://nobody", unreachable, null, Duration.ofMillis(250));
        Transport requests = new GrpcTransport(connections, new Login(connections, null, () -> ""), 1);
        ExecutorService threads = Executors.newCachedThreadPool();
        List<Future<?>> all = new ArrayList<>();
        AtomicBoolean over = new AtomicBoolean();
        for (int i = 0; i < 6; i++) {
            boolean sendsKeepAlives = i % 2 == 0;
            all.add(threads.submit(() -> {
                while (!over.get()) {
                    if (sendsKeepAlives) {
                        requests.keepAlive(1).cancel(false);
                    } else {
                        requests.watch("k").close();
                    }
                }
            }));
        }
        TimeUnit.SECONDS.sleep(1);
        // From now on every stream ends at once.
        threads.submit(requests::close).get(60, TimeUnit.SECONDS);
        TimeUnit.SECONDS.sleep(1);
        over.set(true);
        for (Future<?> each : all) {
            each.get(60, TimeUnit.SECONDS);
        }
        threads.shutdown();
    }
}
