package dev.mortise.lock.zookeeper;

import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.internal.concurrent.Threads;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.concurrent.TimeUnit;

/** Forwards connections from the fault-injecting proxies to one of a member's two ports for its peers. */
final class PeerRelay implements AutoCloseable {
    enum Kind {
        /**
         * A caller first sends its id and a callback address, which would bypass the proxies. The relay forwards only
         * the id, as old versions sent it, so the member calls back at the address in its own configuration.
         */
        ELECTION,

        /**
         * A member opens this port only after it has won an election, so a follower retries a refused connection. A
         * proxy accepts the connection and then resets it, which would make the follower start another election. The
         * relay therefore retries for the follower.
         */
        QUORUM
    }

    private static final String THREAD = "zookeeper-relay";
    private static final Duration LEADER_LISTENS_WITHIN = Duration.ofSeconds(1);

    private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    private final Kind kind;
    private final int memberPort;

    PeerRelay(Kind kind, int memberPort) throws IOException {
        this.kind = kind;
        this.memberPort = memberPort;
        Threads.start(THREAD, this::accept);
    }

    int port() {
        return listener.getLocalPort();
    }

    private void accept() {
        while (!listener.isClosed()) {
            try {
                Socket caller = listener.accept();
                Threads.start(THREAD, () -> relay(caller));
            } catch (IOException e) {
                // The relay was closed, or the caller is gone.
            }
        }
    }

    private void relay(Socket caller) {
        try (caller;
                Socket member = connect()) {
            member.setTcpNoDelay(true);
            caller.setTcpNoDelay(true);
            if (kind == Kind.ELECTION) {
                forwardId(caller, member);
            }
            Threads.start(THREAD, () -> pass(member, caller));
            pass(caller, member);
        } catch (IOException e) {
            // Both sides see a broken connection.
        }
    }

    private Socket connect() throws IOException {
        Deadline limit = Deadline.after(LEADER_LISTENS_WITHIN);
        while (true) {
            try {
                return new Socket(InetAddress.getLoopbackAddress(), memberPort);
            } catch (ConnectException e) {
                if (kind == Kind.ELECTION || limit.isOver()) {
                    throw e;
                }
                limit.pauseUninterruptibly(TimeUnit.MILLISECONDS.toNanos(20));
            }
        }
    }

    private static void forwardId(Socket caller, Socket member) throws IOException {
        DataInputStream in = new DataInputStream(caller.getInputStream());
        long id = in.readLong();
        if (id < 0) {
            id = in.readLong();
            in.skipNBytes(in.readInt());
        }
        new DataOutputStream(member.getOutputStream()).writeLong(id);
    }

    private static void pass(Socket from, Socket to) {
        try (from;
                to) {
            from.getInputStream().transferTo(to.getOutputStream());
        } catch (IOException e) {
            // Both sides see a broken connection.
        }
    }

    @Override
    public void close() {
        try {
            listener.close();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
