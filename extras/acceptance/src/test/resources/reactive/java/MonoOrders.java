package org.example;

import org.springframework.r2dbc.core.DatabaseClient;
import org.springframework.stereotype.Service;
import org.springframework.web.server.ServerWebExchange;
import org.springframework.web.server.WebFilter;
import org.springframework.web.server.WebFilterChain;
import reactor.core.publisher.Mono;
import reactor.core.publisher.SignalType;

/** The orders of both checkouts. A sale waits after its charge, at the gate of its order, which a closed connection opens. */
@Service
public class MonoOrders implements WebFilter {
    private final DatabaseClient database;
    private final Gates gates;

    MonoOrders(DatabaseClient database, Gates gates) {
        this.database = database;
        this.gates = gates;
    }

    /** Gives false if the seat is sold. */
    public Mono<Boolean> open(String order, String seat, String reservation) {
        return database.sql("""
                        INSERT INTO orders SELECT :id, :seat, :reservation, 'open'
                        WHERE NOT EXISTS (SELECT FROM orders WHERE seat = :seat AND state = 'paid')""")
                .bind("id", order)
                .bind("seat", seat)
                .bind("reservation", reservation)
                .fetch()
                .rowsUpdated()
                .map(rows -> rows == 1);
    }

    public Mono<String> reservationOf(String order) {
        return database.sql("SELECT reservation FROM orders WHERE id = :id").bind("id", order).mapValue(String.class).one();
    }

    public Mono<Void> pay(String order) {
        return order.endsWith("declined")
                ? Mono.error(new ArithmeticException("declined"))
                : set(order, "charged").then(gates.of(order).pass()).then(set(order, "paid"));
    }

    private Mono<Void> set(String order, String state) {
        return database.sql("UPDATE orders SET state = :state WHERE id = :id").bind("state", state).bind("id", order).then();
    }

    @Override
    public Mono<Void> filter(ServerWebExchange exchange, WebFilterChain chain) {
        return chain.filter(exchange).doFinally(signal -> {
            if (signal == SignalType.CANCEL) {
                gates.open(exchange.getRequest().getPath().value().replaceAll(".*/", ""));
            }
        });
    }
}
