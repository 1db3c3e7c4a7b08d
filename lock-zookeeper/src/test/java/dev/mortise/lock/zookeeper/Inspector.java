package dev.mortise.lock.zookeeper;

import static org.awaitility.Awaitility.await;

import dev.mortise.lock.spi.Claim;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.Stat;

/** Reads and changes a server's nodes and sessions with a plain ZooKeeper client, without the code under test. */
final class Inspector {
    private static final int SESSION_MILLIS = 30_000;

    private Inspector() {}

    /** Returns a connected client. */
    static ZooKeeper open(String hosts) throws IOException, InterruptedException {
        CountDownLatch connected = new CountDownLatch(1);
        ZooKeeper inspector = new ZooKeeper(hosts, SESSION_MILLIS, event -> {
            if (event.getState() == KeeperState.SyncConnected) {
                connected.countDown();
            }
        });
        if (!connected.await(60, TimeUnit.SECONDS)) {
            inspector.close();
            throw new AssertionError("no connection to " + hosts);
        }
        return inspector;
    }

    /** Returns the paths of all nodes except ZooKeeper's own. */
    static List<String> all(ZooKeeper inspector) throws KeeperException, InterruptedException {
        List<String> found = new ArrayList<>();
        Deque<String> todo = new ArrayDeque<>(List.of("/"));
        while (!todo.isEmpty()) {
            String path = todo.pop();
            List<String> children;
            try {
                children = inspector.getChildren(path, false);
            } catch (KeeperException.NoNodeException e) {
                continue; // The node was deleted after its parent was listed.
            }
            for (String child : children) {
                String each = path.equals("/") ? "/" + child : path + "/" + child;
                if (!each.equals("/zookeeper")) {
                    found.add(each);
                    todo.push(each);
                }
            }
        }
        return found;
    }

    /** Returns the paths of this claim's nodes. */
    static List<String> of(ZooKeeper inspector, Claim claim) throws KeeperException, InterruptedException {
        return find(inspector, Pattern.quote(claim.owner()) + "(?!\\d)");
    }

    /** Returns the paths of the nodes of all test owners. */
    static List<String> ofAll(ZooKeeper inspector) throws KeeperException, InterruptedException {
        return find(inspector, "test~");
    }

    private static List<String> find(ZooKeeper inspector, String pattern) throws KeeperException, InterruptedException {
        Pattern own = Pattern.compile(pattern);
        return all(inspector).stream()
                .filter(path ->
                        own.matcher(path.substring(path.lastIndexOf('/'))).find())
                .toList();
    }

    /** Returns the session that owns the node, or 0 if the node is not ephemeral. */
    static long session(ZooKeeper inspector, String path) throws KeeperException, InterruptedException {
        Stat stat = inspector.exists(path, false);
        if (stat == null) {
            throw new AssertionError("there is no " + path);
        }
        return stat.getEphemeralOwner();
    }

    /**
     * Ends the session that owns a node, with the same effect as an expiry. It tries until the node is gone, because
     * the session's client may reconnect, and so take it back, before it is closed.
     */
    static void expireOwner(ZooKeeper inspector, String hosts, String path) {
        await().atMost(Duration.ofSeconds(60)).pollDelay(Duration.ZERO).until(() -> {
            Stat stat = inspector.exists(path, false);
            if (stat != null) {
                take(hosts, stat.getEphemeralOwner()).close();
            }
            return stat == null;
        });
    }

    /**
     * Takes over another client's session. The server closes that client's connection. This works because servers
     * derive a session's password from its id alone ({@code ZooKeeperServer.generatePasswd}).
     */
    static ZooKeeper take(String hosts, long session) throws IOException, InterruptedException {
        byte[] password = new byte[16];
        new Random(session ^ 0xB3415C00L).nextBytes(password);
        CountDownLatch connected = new CountDownLatch(1);
        ZooKeeper thief = new ZooKeeper(
                hosts,
                SESSION_MILLIS,
                event -> {
                    if (event.getState() == KeeperState.SyncConnected || event.getState() == KeeperState.Expired) {
                        connected.countDown();
                    }
                },
                session,
                password);
        if (!connected.await(60, TimeUnit.SECONDS)) {
            throw new AssertionError("no connection to " + hosts);
        }
        return thief;
    }
}
