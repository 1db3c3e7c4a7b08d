package dev.mortise.examples.spring;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.Reservation;
import java.time.Duration;
import java.util.Optional;
import java.util.UUID;
import org.springframework.stereotype.Service;

/** Reserves a seat, and sells it in a later request, on any instance. It must not be {@code @Transactional}. */
@Service
public class Checkout {
    private final LockClient locks;
    private final Orders orders;

    Checkout(LockClient locks, Orders orders) {
        this.locks = locks;
        this.orders = orders;
    }

    /** Returns the new order's id, or nothing if the seat is reserved or sold. */
    public Optional<String> reserve(String seat) throws InterruptedException {
        String order = UUID.randomUUID().toString();
        return locks.lock("seat/" + seat)
                .tryReserve(Duration.ofMinutes(10), (id, leases) -> orders.open(leases, order, seat, id))
                .map(_ -> order);
    }

    /** Returns DONE if the order has its seat, also if an earlier call has sold it. */
    public Reservation.Result buy(String order) throws InterruptedException {
        Reservation.Result result =
                locks.reservation(orders.reservationOf(order)).complete(leases -> orders.sell(leases, order));
        if (orders.isSold(order)) {
            return Reservation.Result.DONE;
        }
        return result == Reservation.Result.IN_USE ? result : Reservation.Result.ENDED;
    }
}
