package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.Connections.Server;
import dev.mortise.lock.internal.Threads;
import io.grpc.CallOptions;
import io.grpc.MethodDescriptor;
import io.grpc.stub.ClientCallStreamObserver;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.ClientResponseObserver;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** A gRPC stream to one server that many calls share. It is replaced when it breaks or stays silent. */
abstract class SharedStream<Q, R> implements ClientResponseObserver<Q, R> {
    private static final Logger LOG = System.getLogger(SharedStream.class.getName());

    protected final Object lock = new Object();
    private final int seen;
    private final Server server;

    /** When the last response arrived, or the stream was opened. */
    private volatile long heard = System.nanoTime();

    /** The send time of the first request since then that timed out. */
    private volatile long silentFrom = heard - 1;

    /** Guarded by the lock, as is what subclasses keep. */
    private @Nullable ClientCallStreamObserver<Q> out;

    private boolean over;

    private final Connections connections;
    private final Current<?> current;

    SharedStream(Connections connections, Current<?> current) {
        this.connections = connections;
        this.current = current;
        seen = connections.position();
        server = connections.server(seen);
    }

    final String store() {
        return connections.shown();
    }

    /** What it carries, for messages. */
    abstract String what();

    /** Handles a response. Called without the lock. */
    abstract void take(R answer);

    /** Clears the pending calls, and returns a task that fails them. Called with the lock. */
    abstract Runnable drop();

    void start(MethodDescriptor<Q, R> method) {
        if (connections.isClosed()) {
            end();
            return;
        }
        io.grpc.stub.StreamObserver<Q> unused =
                ClientCalls.asyncBidiStreamingCall(connections.open(server, method, CallOptions.DEFAULT, true), this);
    }

    @Override
    public final void beforeStart(ClientCallStreamObserver<Q> stream) {
        synchronized (lock) {
            out = stream;
        }
    }

    /** The lock is held. */
    final boolean isOver() {
        return over || out == null;
    }

    /** Requires the lock. Returns false if the stream has ended. */
    final boolean send(Q request) {
        try {
            if (out != null) {
                out.onNext(request);
                return true;
            }
        } catch (IllegalStateException e) {
            LOG.log(Level.DEBUG, connections.shown() + ": " + what() + ": the stream has ended meanwhile", e);
        }
        return false;
    }

    /**
     * Reports a timeout of a request sent at {@code since}. If the whole stream has been silent for long enough,
     * cancels it and moves to the next server.
     */
    final void hasNotAnswered(long since) {
        if (since - heard < 0) {
            return;
        }
        if (silentFrom - heard < 0) {
            silentFrom = since;
        }
        if (System.nanoTime() - silentFrom > connections.share() / 4) {
            connections.leaveServer(seen);
            cancel("no answer in time");
        }
    }

    @Override
    public final void onNext(R answer) {
        heard = System.nanoTime();
        take(answer);
    }

    @Override
    public final void onError(Throwable failure) {
        if (!connections.isClosed()) {
            LOG.log(
                    Level.DEBUG,
                    connections.shown() + ": " + what() + ": "
                            + connections.classify(failure, server, true).getMessage());
            connections.leaveServer(seen);
        }
        end();
    }

    @Override
    public final void onCompleted() {
        connections.leaveServer(seen);
        end();
    }

    final void cancel(String why) {
        ClientCallStreamObserver<Q> stream;
        synchronized (lock) {
            stream = out;
        }
        if (stream != null) {
            stream.cancel(why, null);
        }
        end();
    }

    /** Uses a new thread, because gRPC can report the end of a stream inside any call, under that caller's locks. */
    private void end() {
        Threads.start("mortise-etcd-end", this::forget);
    }

    private void forget() {
        current.ended(this);
        Runnable tell;
        synchronized (lock) {
            over = true;
            tell = drop();
        }
        tell.run();
    }

    /** The stream that is in use, if there is one. */
    static final class Current<F extends SharedStream<?, ?>> {
        private @Nullable F flow;

        synchronized F get(Supplier<F> opens, Consumer<F> starts) {
            F open = flow;
            if (open == null) {
                open = opens.get();
                flow = open;
                starts.accept(open);
            }
            return open;
        }

        synchronized void ended(SharedStream<?, ?> which) {
            if (flow == which) {
                flow = null;
            }
        }

        void close() {
            F open;
            synchronized (this) {
                open = flow;
            }
            if (open != null) {
                open.cancel("closed");
            }
        }
    }
}
