package dev.mortise.examples;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.Reservation;
import dev.mortise.lock.Reservation.Result;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * The steps of a checkout. The reservation's id stays in the database, and the customer gets a random order id.
 *
 * <p>An order's {@code payment} is {@code started} before its charge. From there the order becomes either paid, or {@code
 * cancelled} and then {@code refunded}. Both changes are conditional updates of its row, so only one of them succeeds.
 */
final class Orders {
    static final String TABLE =
            "orders (id TEXT, seat TEXT, reservation TEXT, address TEXT, paid INTEGER, payment TEXT)";

    private static final String SEAT_UNSOLD =
            " AND NOT EXISTS (SELECT 1 FROM orders sold WHERE sold.seat = orders.seat AND sold.paid)";
    private static final String START = "UPDATE orders SET payment = 'started'"
            + " WHERE id = ? AND (payment IS NULL OR payment = 'started')" + SEAT_UNSOLD + " RETURNING id";
    private static final String SELL = "UPDATE orders SET paid = 1 WHERE id = ? AND payment = 'started'" + SEAT_UNSOLD;
    private static final String CANCEL = "UPDATE orders SET payment = 'cancelled'"
            + " WHERE id = ? AND payment IN ('started', 'cancelled') AND NOT paid RETURNING id";
    private static final String UNSETTLED =
            "SELECT id FROM orders WHERE payment IN ('started', 'cancelled') AND NOT paid";

    private final LockClient locks;
    private final Database database;
    private final PaymentProvider provider;
    private final Duration total;

    Orders(LockClient locks, Database database, PaymentProvider provider, Duration total) {
        this.locks = locks;
        this.database = database;
        this.provider = provider;
        this.total = total;
    }

    /** Returns the order id, or empty if the seat is reserved or sold. */
    Optional<String> reserve(String seat) throws InterruptedException, SQLException {
        String order = UUID.randomUUID().toString();
        Optional<Reservation> reserved = locks.lock("seat/" + seat).tryReserve(total, (id, leases) -> {
            if (database.exists(leases, "SELECT 1 FROM orders WHERE seat = ? AND paid", seat)) {
                return false;
            }
            database.execute(leases, "INSERT INTO orders VALUES (?, ?, ?, '', 0, NULL)", order, seat, id);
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
        Reservation reservation = found.get().withPatience(Duration.ofSeconds(2));
        // Leaves time for a retry, even if the payment starts just before the deadline.
        Result result = reservation.extend(total);
        if (result == Result.DONE) {
            result = reservation.complete(leases -> {
                if (database.exists(leases, START, order)) {
                    provider.charge(order);
                    database.execute(leases, SELL, order);
                }
            });
        }
        if (result != Result.IN_USE) {
            refundUnlessPaid(order);
            result = Result.ENDED;
        }
        return isPaid(order) ? Result.DONE : result;
    }

    private void refundUnlessPaid(String order) throws SQLException {
        if (database.exists(List.of(), CANCEL, order)) {
            provider.refund(order);
            database.execute(List.of(), "UPDATE orders SET payment = 'refunded' WHERE id = ?", order);
        }
    }

    /** The orders that may have been charged, and have neither a seat nor a refund. */
    List<String> unsettled() throws SQLException {
        return database.execute(List.of(), UNSETTLED);
    }

    /** For a customer who does not return. Any number of servers may call it, at any time. */
    void refundIfEnded(String order) throws SQLException {
        if (timeLeft(order).isEmpty()) {
            refundUnlessPaid(order);
        }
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
