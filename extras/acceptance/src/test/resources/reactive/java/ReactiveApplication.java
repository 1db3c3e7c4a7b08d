package org.example;

import dev.mortise.lock.spring.Locked;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.data.annotation.Id;
import org.springframework.data.r2dbc.repository.config.EnableR2dbcRepositories;
import org.springframework.data.repository.reactive.ReactiveCrudRepository;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.resilience.annotation.EnableResilientMethods;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** {@code ReactiveBootLinesTest} builds this application, and runs its cases over HTTP. */
@SpringBootApplication
@EnableCaching
@EnableScheduling
@EnableResilientMethods
@EnableR2dbcRepositories(considerNestedRepositories = true)
public class ReactiveApplication {
    public record Account(@Id String id, long balance) {
        public Account plus(long amount) {
            return new Account(id, balance + amount);
        }
    }

    public interface Accounts extends ReactiveCrudRepository<Account, String> {}

    public static void main(String[] args) {
        SpringApplication.run(ReactiveApplication.class, args);
    }

    @Bean(defaultCandidate = false)
    DataSourceTransactionManager blocking(@Value("${mortise.uri}") String url) {
        return new DataSourceTransactionManager(new DriverManagerDataSource(url));
    }

    /** The sample of {@code docs/spring/reactive.md}. */
    @Service
    public static class Bank {
        private final Accounts accounts;

        Bank(Accounts accounts) {
            this.accounts = accounts;
        }

        @Locked(name = "account", key = "#id")
        @Transactional
        public Mono<Account> deposit(String id, long amount) {
            return accounts.findById(id).flatMap(account -> accounts.save(account.plus(amount)));
        }
    }

    @RestController
    static class Requests {
        private static final List<Class<?>> CASES = List.of(Cases.class, CommitCases.class, CancellationCases.class);

        private final ApplicationContext context;
        private final Bank bank;
        private final Map<String, Calls> calls;

        Requests(ApplicationContext context, Bank bank, Map<String, Calls> calls) {
            this.context = context;
            this.bank = bank;
            this.calls = calls;
        }

        @GetMapping("/deposit/mono/{id}")
        public Mono<Long> deposit(@PathVariable String id) {
            return bank.deposit(id, 1).map(Account::balance);
        }

        /** Begins work that no request waits for. It commits a while after the shutdown has begun. */
        @GetMapping("/late/{kind}")
        public Mono<String> late(@PathVariable String kind) {
            Cases cases = new Cases(context, calls.get(kind), "late-" + kind);
            Mono<Long> shutdown = Mono.<Void>create(sink -> Runtime.getRuntime().addShutdownHook(new Thread(sink::success)))
                    .then(Mono.delay(Duration.ofSeconds(1)));
            return Mono.create(begun -> calls.get(kind)
                    .write(cases.key, Mono.when(shutdown, Mono.fromRunnable(() -> begun.success("begun"))).then(cases.insert()))
                    .subscribe());
        }

        /** One path for each case. */
        @GetMapping("/cases")
        public String cases() {
            return Stream.concat(
                            calls.keySet().stream().flatMap(kind -> CASES.stream().flatMap(cases -> paths(kind, cases))),
                            paths("kotlin", KotlinCases.class))
                    .collect(Collectors.joining("\n"));
        }

        private static Stream<String> paths(String kind, Class<?> cases) {
            return Stream.of(cases.getDeclaredMethods())
                    .filter(method -> Modifier.isPublic(method.getModifiers()) && !Modifier.isStatic(method.getModifiers()))
                    .map(Method::getName)
                    .sorted()
                    .map(name -> kind + "/" + cases.getSimpleName() + "/" + name);
        }

        @GetMapping("/cases/{kind}/{type}/{name}")
        public Mono<String> run(@PathVariable String kind, @PathVariable String type, @PathVariable String name) {
            String key = kind + "-" + name;
            Object cases = switch (type) {
                case "KotlinCases" -> new KotlinCases(context, key);
                case "CommitCases" -> new CommitCases(context, calls.get(kind), key);
                case "CancellationCases" -> new CancellationCases(context, calls.get(kind), key);
                default -> new Cases(context, calls.get(kind), key);
            };
            return Mono.fromCallable(() -> {
                        try {
                            cases.getClass().getMethod(name).invoke(cases);
                            return "passed";
                        } catch (InvocationTargetException e) {
                            StringWriter trace = new StringWriter();
                            e.getCause().printStackTrace(new PrintWriter(trace));
                            return trace.toString();
                        }
                    })
                    .subscribeOn(Schedulers.boundedElastic());
        }
    }
}
