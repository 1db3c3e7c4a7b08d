package org.example;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.example.Case.Gate;
import org.springframework.context.ApplicationContext;
import org.springframework.transaction.reactive.TransactionSynchronization;
import org.springframework.transaction.reactive.TransactionSynchronizationManager;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Mono;

/** Work that waits for a request of the test, which can pause this process in the meantime. */
@RestController
public class Gates {
    private final Map<String, Gate> gates = new ConcurrentHashMap<>();
    private final ApplicationContext context;
    private final Map<String, Calls> calls;

    Gates(ApplicationContext context, Map<String, Calls> calls) {
        this.context = context;
        this.calls = calls;
    }

    Gate of(String name) {
        return gates.computeIfAbsent(name, _ -> new Gate());
    }

    @GetMapping("/gates/await/{name}")
    public Mono<String> await(@PathVariable String name) {
        return of(name).reached();
    }

    @GetMapping("/gates/open/{name}")
    public void open(@PathVariable String name) {
        of(name).open();
    }

    /** Deposits 1, and gives the new balance, or the type of the failure. The key is also the name of the gate. */
    @GetMapping("/gated/{kind}-{how}")
    public Mono<String> deposit(@PathVariable String kind, @PathVariable String how) {
        String key = kind + "-" + how;
        Calls bean = calls.get(kind);
        Case account = new Case(context, key) {};
        Mono<String> gate = of(key).pass();
        Mono<Long> call = switch (how) {
            case "callee" -> bean.plain(key, bean.inTransaction(key, account.deposit(1, gate)));
            case "fenced" -> bean.fenced(key, account.deposit(1, gate));
            case "committing" -> bean.fenced(key, account.deposit(1, afterTheLastCheck(gate)));
            default -> throw new IllegalArgumentException(how);
        };
        return call.map(String::valueOf).onErrorResume(e -> Mono.just(e.getClass().getSimpleName()));
    }

    private static Mono<?> afterTheLastCheck(Mono<?> step) {
        return TransactionSynchronizationManager.forCurrentTransaction()
                .doOnNext(callbacks -> callbacks.registerSynchronization(new TransactionSynchronization() {
                    @Override
                    public Mono<Void> beforeCompletion() {
                        return step.then();
                    }
                }));
    }
}
