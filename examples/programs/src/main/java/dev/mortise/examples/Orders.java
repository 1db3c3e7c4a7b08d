package dev.mortise.examples;

import dev.mortise.lock.DistributedLock;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/** The steps of a checkout. The ticket stays in the database, and the customer gets only a random order id. */
final class Orders {
    static final String TABLE = "orders (id TEXT, seat TEXT, ticket TEXT, address TEXT, paid INTEGER)";

    private record Order(DistributedLock lock, String ticket) {}

    private final LockClient locks;
    private final Database database;
    private final Duration total;

    Orders(LockClient locks, Database database, Duration total) {
        this.locks = locks;
        this.database = database;
        this.total = total;
    }

    /** Returns the order id, or empty if the seat is reserved or sold. */
    Optional<String> reserve(String seat) throws InterruptedException, SQLException {
        Optional<Lease> acquired = locks.lock("seat/" + seat).holdFor(total).tryAcquire();
        if (acquired.isEmpty()) {
            return Optional.empty();
        }
        try (Lease lease = acquired.get()) {
            if (!database.execute(lease, "SELECT id FROM orders WHERE seat = ? AND paid", seat)
                    .isEmpty()) {
                return Optional.empty();
            }
            String id = UUID.randomUUID().toString();
            database.execute(lease, "INSERT INTO orders VALUES (?, ?, ?, '', 0)", id, seat, lease.detach());
            return Optional.of(id);
        }
    }

    Optional<Duration> timeLeft(String id) throws SQLException {
        return find(id).flatMap(order -> order.lock().checkTicket(order.ticket()));
    }

    /** A step in the middle: it holds the lock for one request, and passes it on with the same deadline. */
    boolean setAddress(String id, String address) throws SQLException {
        Optional<Lease> adopted = adopt(id);
        if (adopted.isPresent()) {
            try (Lease lease = adopted.get()) {
                database.execute(
                        lease, "UPDATE orders SET address = ?, ticket = ? WHERE id = ?", address, lease.detach(), id);
            }
        }
        return adopted.isPresent();
    }

    boolean pay(String id) throws SQLException {
        Optional<Lease> adopted = adopt(id);
        if (adopted.isPresent()) {
            try (Lease lease = adopted.get()) {
                database.execute(lease, "UPDATE orders SET paid = 1 WHERE id = ?", id);
            }
        }
        return adopted.isPresent();
    }

    private Optional<Lease> adopt(String id) throws SQLException {
        return find(id).flatMap(order -> order.lock().adopt(order.ticket()));
    }

    private Optional<Order> find(String id) throws SQLException {
        return database.execute(List.of(), "SELECT ticket || ' ' || seat FROM orders WHERE id = ?", id).stream()
                .map(row -> row.split(" ", 2))
                .map(row -> new Order(locks.lock("seat/" + row[1]), row[0]))
                .findFirst();
    }
}
