package dev.mortise.examples;

import dev.mortise.lock.Election;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;

/** A candidate that writes a heartbeat while it leads, and reports who the leader is. It runs until it is stopped. */
public final class Leader {
    private Leader() {}

    public static void main(String[] args) throws Exception {
        Options.run(args, Map.of("--work", "1s"), options -> {
            long heartbeatMillis = options.duration("--work").toMillis();
            Database database = options.database("heartbeats (term INTEGER)");
            LockClient locks = options.connect();
            // Closing the client ends the term, so that another candidate need not wait for the lease to expire.
            Runtime.getRuntime().addShutdownHook(new Thread(locks::close));

            Election election = locks.lock("leader").elect(lease -> {
                while (true) {
                    database.execute(lease, "INSERT INTO heartbeats VALUES (?)", lease.token());
                    System.out.println("leading in term " + lease.token());
                    Thread.sleep(heartbeatMillis);
                }
            });
            Thread follower = new Thread(() -> follow(election));
            follower.setDaemon(true);
            follower.start();
            election.await();
        });
    }

    private static void follow(Election election) {
        String last = "";
        while (true) {
            String leader = describe(election);
            if (!leader.equals(last)) {
                System.out.println("the leader is " + leader);
                last = leader;
            }
            LockSupport.parkNanos(Duration.ofMillis(500).toNanos());
        }
    }

    private static String describe(Election election) {
        try {
            return election.leader()
                    .map(leader -> leader.label() + " in term " + leader.token())
                    .orElse("not elected yet");
        } catch (LockStoreException | IllegalStateException e) {
            return "unknown: " + e.getMessage();
        }
    }
}
