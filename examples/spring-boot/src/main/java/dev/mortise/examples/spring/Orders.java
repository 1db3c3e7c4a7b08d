package dev.mortise.examples.spring;

import dev.mortise.lock.Lease;
import dev.mortise.lock.Leases;
import dev.mortise.lock.jdbc.JdbcFence;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Objects;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;

/** The transactions of a {@link Checkout}. Each begins and commits while the seat is locked. */
@Service
public class Orders {
    private final JdbcFence fence = new JdbcFence();
    private final JdbcTemplate jdbc;

    Orders(JdbcTemplate jdbc) throws SQLException {
        this.jdbc = jdbc;
        fence.createTable(Objects.requireNonNull(jdbc.getDataSource()));
    }

    @Transactional
    public boolean open(Leases leases, String order, String seat, String reservation) {
        passFence(leases);
        if (exists("SELECT 1 FROM seat_order WHERE seat = ? AND sold", seat)) {
            return false;
        }
        jdbc.update("INSERT INTO seat_order VALUES (?, ?, ?, FALSE)", order, seat, reservation);
        return true;
    }

    /** It can run twice, or after the seat was sold, so it checks the seat again. */
    @Transactional
    public void sell(Leases leases, String order) {
        passFence(leases);
        if (!exists(
                "SELECT 1 FROM seat_order o JOIN seat_order s ON s.seat = o.seat WHERE o.id = ? AND s.sold", order)) {
            jdbc.update("UPDATE seat_order SET sold = TRUE WHERE id = ?", order);
        }
    }

    public String reservationOf(String order) {
        return Objects.requireNonNull(
                jdbc.queryForObject("SELECT reservation FROM seat_order WHERE id = ?", String.class, order));
    }

    public boolean isSold(String order) {
        return exists("SELECT 1 FROM seat_order WHERE id = ? AND sold", order);
    }

    private boolean exists(String query, String value) {
        return !jdbc.queryForList(query, value).isEmpty();
    }

    /** Throws if a later holder of the seat has committed, as after a long pause of this instance. */
    private void passFence(Leases leases) {
        jdbc.execute((Connection transaction) -> {
            for (Lease lease : leases) {
                fence.check(transaction, lease.name(), lease.token());
            }
            return true;
        });
    }
}
