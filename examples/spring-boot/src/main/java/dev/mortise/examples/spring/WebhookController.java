package dev.mortise.examples.spring;

import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RestController;

/** A real one also checks the sender's signature. */
@RestController
public class WebhookController {
    private final Payments payments;

    WebhookController(Payments payments) {
        this.payments = payments;
    }

    /** A duplicate gets 200 too. Any exception gives a 500, so the sender delivers the event again. */
    @PostMapping("/webhooks/payments")
    public void receive(@RequestBody Payments.Event event) {
        payments.book(event);
    }
}
