package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.internal.transport.Connections;
import dev.mortise.lock.etcd.internal.transport.Failures;
import dev.mortise.lock.etcd.internal.transport.GrpcTransport;
import dev.mortise.lock.etcd.internal.transport.KeyWatch;
import dev.mortise.lock.etcd.internal.transport.Login;
import dev.mortise.lock.etcd.internal.transport.Transport;
import dev.mortise.lock.etcd.internal.transport.Transport.Result;
import dev.mortise.lock.etcd.internal.transport.Transport.Ttl;
import dev.mortise.lock.spi.BackendContext;
import io.etcd.jetcd.api.RequestOp;
import io.etcd.jetcd.api.TxnRequest;
import io.grpc.Status;
import java.lang.reflect.Proxy;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.UnaryOperator;

/** A real transport whose transactions and keep-alives a test can change. */
final class Intercepted {
    volatile Function<TxnRequest, CompletableFuture<Result>> onTxn;
    volatile UnaryOperator<Ttl> onKeepAlive = response -> response;
    volatile Runnable beforeClose = () -> {};
    volatile boolean losesWatchEvents;
    final Transport real;
    final EtcdBackend backend;

    Intercepted(List<Connections.Address> addresses, BackendContext context) {
        Settings settings = new Settings(StoredLayout.PREFIX, context);
        Connections connections = new Connections("etcd://intercepted", addresses, null, context.callTimeout());
        real = new GrpcTransport(connections, new Login(connections, null, () -> ""), settings.resendAfter());
        onTxn = real::txn;
        Object proxy = Proxy.newProxyInstance(
                Transport.class.getClassLoader(),
                new Class<?>[] {Transport.class},
                (self, method, arguments) -> switch (method.getName()) {
                    case "txn" -> onTxn.apply((TxnRequest) arguments[0]);
                    case "keepAlive" -> real.keepAlive((Long) arguments[0]).thenApply(onKeepAlive);
                    case "watch" -> losesWatchEvents ? silentWatch(arguments) : method.invoke(real, arguments);
                    case "former" -> Optional.empty(); // Its requests would pass the test by.
                    case "close" -> {
                        beforeClose.run();
                        yield method.invoke(real, arguments);
                    }
                    default -> method.invoke(real, arguments);
                });
        backend = new EtcdBackend((Transport) proxy, settings).opened();
    }

    /** A watch that is established and reports nothing. */
    private static KeyWatch silentWatch(Object[] arguments) {
        if (arguments.length == 2) {
            ((KeyWatch.DeletionListener) arguments[1]).begun(0);
        }
        KeyWatch keyWatch = new KeyWatch(closed -> {});
        keyWatch.begin();
        return keyWatch;
    }

    /** Handles the next transaction that writes, and passes on all others. */
    void onNextWrite(Function<TxnRequest, CompletableFuture<Result>> handler) {
        onTxn = request -> {
            if (request.getSuccessList().stream().allMatch(RequestOp::hasRequestRange)) {
                return real.txn(request);
            }
            onTxn = real::txn;
            return handler.apply(request);
        };
    }

    /** A failure that leaves the outcome unknown. The backend resends after UNAVAILABLE, and not after DATA_LOSS. */
    static CompletableFuture<Result> failure(Status status) {
        return CompletableFuture.failedFuture(Failures.of(status.asException(), "server", true, Failures.Kind.PLAIN));
    }

    /** Handles the next transaction, and passes on later ones. */
    void once(Function<TxnRequest, CompletableFuture<Result>> handler) {
        onTxn = request -> {
            onTxn = real::txn;
            return handler.apply(request);
        };
    }
}
