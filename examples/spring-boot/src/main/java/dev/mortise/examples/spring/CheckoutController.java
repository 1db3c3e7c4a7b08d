package dev.mortise.examples.spring;

import dev.mortise.lock.LockException;
import dev.mortise.lock.jdbc.StaleTokenException;
import org.springframework.dao.EmptyResultDataAccessException;
import org.springframework.http.HttpStatus;
import org.springframework.http.ResponseEntity;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.ResponseStatus;
import org.springframework.web.bind.annotation.RestController;

@RestController
public class CheckoutController {
    private final Checkout checkout;

    CheckoutController(Checkout checkout) {
        this.checkout = checkout;
    }

    @PostMapping("/seats/{seat}/orders")
    public ResponseEntity<String> reserve(@PathVariable String seat) throws InterruptedException {
        return checkout.reserve(seat)
                .map(ResponseEntity::ok)
                .orElse(ResponseEntity.status(HttpStatus.CONFLICT).body("the seat is taken\n"));
    }

    @PostMapping("/orders/{order}/purchase")
    public ResponseEntity<String> buy(@PathVariable String order) throws InterruptedException {
        return switch (checkout.buy(order)) {
            case DONE -> ResponseEntity.ok("sold\n");
            case IN_USE -> ResponseEntity.status(HttpStatus.SERVICE_UNAVAILABLE).body(tryAgain());
            case ENDED -> ResponseEntity.status(HttpStatus.CONFLICT).body("the reservation has ended\n");
        };
    }

    @ExceptionHandler({LockException.class, StaleTokenException.class})
    @ResponseStatus(HttpStatus.SERVICE_UNAVAILABLE)
    public String tryAgain() {
        return "try again\n";
    }

    @ExceptionHandler(EmptyResultDataAccessException.class)
    @ResponseStatus(HttpStatus.NOT_FOUND)
    public String noOrder() {
        return "there is no such order\n";
    }
}
