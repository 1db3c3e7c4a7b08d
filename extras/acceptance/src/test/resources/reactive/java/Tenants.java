package org.example;

import dev.mortise.lock.spring.Locked;
import dev.mortise.lock.spring.ReactiveLease;
import io.micrometer.context.ContextRegistry;
import java.time.Duration;
import org.springframework.stereotype.Component;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.server.ServerWebExchange;
import org.springframework.web.server.WebFilter;
import org.springframework.web.server.WebFilterChain;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** A thread-local tenant. Each request gives the name of its lock, and the tenant at the start and at the end of the method. */
@Component("tenant")
public class Tenants implements WebFilter {
    private static final ThreadLocal<String> TENANT = new ThreadLocal<>();

    static {
        ContextRegistry.getInstance().registerThreadLocalAccessor("tenant", TENANT);
    }

    public String id() {
        return TENANT.get() == null ? "none" : TENANT.get();
    }

    @Override
    public Mono<Void> filter(ServerWebExchange exchange, WebFilterChain chain) {
        String tenant = exchange.getRequest().getQueryParams().getFirst("tenant");
        return chain.filter(exchange).contextWrite(context -> tenant == null ? context : context.put("tenant", tenant));
    }

    @Component
    public static class Work {
        private final Tenants tenant;

        Work(Tenants tenant) {
            this.tenant = tenant;
        }

        @Locked(name = "tenant", key = "@tenant.id()")
        @Transactional
        public Mono<String> run() {
            String first = tenant.id();
            return ReactiveLease.get().delayElement(Duration.ofMillis(1)).map(lease -> lease.name() + " " + first + " " + tenant.id());
        }
    }

    @RestController
    static class TenantRequests {
        private final Work work;

        TenantRequests(Work work) {
            this.work = work;
        }

        @GetMapping("/tenant/mono")
        public Mono<String> mono() {
            return Mono.delay(Duration.ofMillis(1)).then(work.run());
        }

        /** Here the tenant comes from the caller's thread alone. */
        @GetMapping("/tenant/blocking")
        public Mono<String> blocking(ServerWebExchange exchange) {
            return Mono.create(sink -> Schedulers.boundedElastic().schedule(() -> {
                TENANT.set(exchange.getRequest().getQueryParams().getFirst("own"));
                try {
                    sink.success(work.run().block());
                } finally {
                    TENANT.remove();
                }
            }));
        }
    }
}
