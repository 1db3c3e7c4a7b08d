package dev.mortise.examples;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.Reservation;
import dev.mortise.lock.Reservation.Result;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/** The steps of a checkout. The reservation's id stays in the database, and the customer gets a random order id. */
final class Orders {
    static final String TABLE = "orders (id TEXT, seat TEXT, reservation TEXT, address TEXT, paid INTEGER)";

    private final LockClient locks;
    private final Database database;
    private final Duration total;
    private final Duration work;

    Orders(LockClient locks, Database database, Duration total, Duration work) {
        this.locks = locks;
        this.database = database;
        this.total = total;
        this.work = work;
    }

    /** Returns the order id, or empty if the seat is reserved or sold. */
    Optional<String> reserve(String seat) throws InterruptedException, SQLException {
        String order = UUID.randomUUID().toString();
        Optional<Reservation> reserved = locks.lock("seat/" + seat).tryReserve(total, (id, leases) -> {
            if (database.exists(leases, "SELECT 1 FROM orders WHERE seat = ? AND paid", seat)) {
                return false;
            }
            database.execute(leases, "INSERT INTO orders VALUES (?, ?, ?, '', 0)", order, seat, id);
            return true;
        });
        return reserved.map(reservation -> order);
    }

    Optional<Duration> timeLeft(String order) throws SQLException {
        return find(order).flatMap(Reservation::remaining);
    }

    /** Changes only the customer's own order, so it needs no lock. */
    boolean setAddress(String order, String address) throws SQLException {
        if (timeLeft(order).isEmpty()) {
            return false;
        }
        database.execute(List.of(), "UPDATE orders SET address = ? WHERE id = ?", address, order);
        return true;
    }

    /** Safe to repeat: the result for a paid order is always {@code DONE}. */
    Result pay(String order) throws Exception {
        if (isPaid(order)) {
            return Result.DONE;
        }
        Optional<Reservation> found = find(order);
        if (found.isEmpty()) {
            return Result.ENDED;
        }
        Result result = found.get().withPatience(Duration.ofSeconds(2)).complete(leases -> {
            if (database.exists(leases, "SELECT 1 FROM orders WHERE id = ? AND NOT paid", order)) {
                charge(order);
                database.execute(leases, "UPDATE orders SET paid = 1 WHERE id = ?", order);
            }
        });
        return isPaid(order) ? Result.DONE : result;
    }

    /** Stands for a payment provider. It can be called again after a failure, so the order id is its idempotency key. */
    private void charge(String order) throws InterruptedException {
        System.out.println("charging " + order);
        Thread.sleep(work.toMillis());
    }

    private boolean isPaid(String order) throws SQLException {
        return database.exists(List.of(), "SELECT 1 FROM orders WHERE id = ? AND paid", order);
    }

    private Optional<Reservation> find(String order) throws SQLException {
        return database.execute(List.of(), "SELECT reservation FROM orders WHERE id = ?", order).stream()
                .findFirst()
                .map(locks::reservation);
    }
}
