package dev.mortise.examples;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LeaseLostException;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.jdbc.StaleTokenException;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;

/** A dispatcher that offers rides to drivers. A ride goes to one driver, and a driver sees one offer at a time. */
public final class RideOffer {
    private RideOffer() {}

    public static void main(String[] args) throws Exception {
        Options.run(args, Map.of("--rides", "10", "--work", "1s"), options -> {
            int count = options.number("--rides");
            Database database = options.database("assignments (ride TEXT, driver TEXT)");
            try (LockClient locks = options.connect()) {
                while (true) {
                    List<String> rides = unassigned(database, "ride", count);
                    List<String> drivers = unassigned(database, "driver", count);
                    if (rides.isEmpty() || drivers.isEmpty()) {
                        System.out.println("all " + count + " rides are assigned");
                        return;
                    }
                    offer(locks, database, any(rides), any(drivers), options.duration("--work"));
                }
            }
        });
    }

    private static void offer(LockClient locks, Database database, String ride, String driver, Duration work)
            throws Exception {
        try {
            boolean offered = locks.all(ride, driver).tryRun(Duration.ofMillis(200), leases -> {
                List<Lease> both = List.of(leases.get(ride), leases.get(driver));
                String taken = "SELECT ride FROM assignments WHERE ride = ? OR driver = ?";
                if (database.execute(both, taken, ride, driver).isEmpty()) {
                    System.out.println("offering " + ride + " to " + driver);
                    Thread.sleep(work.toMillis());
                    database.execute(both, "INSERT INTO assignments VALUES (?, ?)", ride, driver);
                    System.out.println(driver + " accepted " + ride);
                }
            });
            if (!offered) {
                System.out.println(ride + " or " + driver + " is in another offer");
            }
        } catch (StaleTokenException e) {
            System.out.println("rejected: " + e.getMessage());
        } catch (LeaseLostException e) {
            System.out.println("lost a lock: " + e.getMessage());
        }
    }

    /** Only a hint, read without a lock: the offer checks again. */
    private static List<String> unassigned(Database database, String kind, int count) throws SQLException {
        List<String> names = new ArrayList<>();
        for (int i = 1; i <= count; i++) {
            names.add(kind + "/" + i);
        }
        names.removeAll(
                database.execute(List.of(), "SELECT ride FROM assignments UNION SELECT driver FROM assignments"));
        return names;
    }

    private static String any(List<String> names) {
        return names.get(ThreadLocalRandom.current().nextInt(names.size()));
    }
}
