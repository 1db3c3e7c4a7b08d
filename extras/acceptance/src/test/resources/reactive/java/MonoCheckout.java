package org.example;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.Reservation;
import java.time.Duration;
import java.util.concurrent.Callable;
import org.springframework.core.task.AsyncTaskExecutor;
import org.springframework.core.task.VirtualThreadTaskExecutor;
import org.springframework.stereotype.Service;
import reactor.core.publisher.Mono;

/** The sample of {@code docs/spring/reactive.md}. */
@Service
public class MonoCheckout {
    private final LockClient locks;
    private final MonoOrders orders;

    MonoCheckout(LockClient locks, MonoOrders orders) {
        this.locks = locks;
        this.orders = orders;
    }

    private final AsyncTaskExecutor threads = new VirtualThreadTaskExecutor();

    public Mono<Boolean> reserve(String order, String seat) {
        return onVirtualThread(() -> locks.lock("seat/" + seat)
                .tryReserve(Duration.ofMinutes(10), (id, _) -> orders.open(order, seat, id).block())
                .isPresent());
    }

    public Mono<Reservation.Result> sell(String order) {
        return orders.reservationOf(order)
                .flatMap(id -> onVirtualThread(() -> locks.reservation(id).complete(_ -> orders.pay(order).block())));
    }

    private <T> Mono<T> onVirtualThread(Callable<T> call) {
        return Mono.fromFuture(() -> threads.submitCompletable(call), /* suppressCancel= */ true);
    }
}
