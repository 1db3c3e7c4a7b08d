package org.example;

import static org.springframework.transaction.annotation.Propagation.REQUIRES_NEW;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.spring.Locked;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.EventListener;
import org.springframework.core.env.SimpleCommandLinePropertySource;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaAdmin;
import org.springframework.stereotype.Component;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Mono;

/**
 * {@code KafkaBrokerTest} builds this file, and reads its results over HTTP. Each listener has a topic and a group of its
 * own name. A topic has the orders 1 to 4, and only the third can be refused.
 */
@SpringBootApplication
public class KafkaApplication {
    public record Order(String topic, int number) {
        public String id() {
            return topic + "/" + number;
        }
    }

    public static void main(String[] args) throws Exception {
        var settings = new SimpleCommandLinePropertySource(args);
        Map<String, Object> broker = Map.of("bootstrap.servers", settings.getProperty("spring.kafka.bootstrap-servers"));
        List<String> topics = List.of(settings.getProperty("topics").split(","));
        try (Admin admin = Admin.create(broker);
                var producer = new KafkaProducer<>(broker, new StringSerializer(), new StringSerializer())) {
            admin.createTopics(topics.stream().map(topic -> new NewTopic(topic, 1, (short) 1)).toList())
                    .all()
                    .get();
            for (String topic : topics) {
                for (int number = 1; number <= 4; number++) {
                    producer.send(new ProducerRecord<>(topic, String.valueOf(number))).get();
                }
            }
        }
        SpringApplication.run(KafkaApplication.class, args);
    }

    @Bean
    Consumer<String> stream(Shop shop) {
        return number -> shop.lockInTransaction(shop.received("stream", number));
    }

    @Bean
    Consumer<String> streamWithDeadLetters(Shop shop) {
        return number -> shop.lockInTransaction(shop.received("streamWithDeadLetters", number));
    }

    @Bean
    Consumer<String> streamOfEqualKeys(Shop shop) {
        return number -> shop.transfer(shop.received("streamOfEqualKeys", number));
    }

    @Component
    static class Listeners {
        private final Set<Order> cache = ConcurrentHashMap.newKeySet();
        private final Shop shop;
        private final ApplicationEventPublisher events;

        Listeners(Shop shop, ApplicationEventPublisher events) {
            this.shop = shop;
            this.events = events;
        }

        @KafkaListener(id = "correct", topics = "correct")
        void correct(String number) {
            shop.lockFirst(shop.received("correct", number));
        }

        @KafkaListener(id = "plain", topics = "plain")
        void plain(String number) {
            shop.lockInTransaction(shop.received("plain", number));
        }

        @KafkaListener(id = "event", topics = "event")
        void event(String number) {
            events.publishEvent(shop.received("event", number));
        }

        @EventListener
        void onEvent(Order order) {
            shop.lockInTransaction(order);
        }

        @KafkaListener(id = "executor", topics = "executor")
        void executor(String number) {
            Order order = shop.received("executor", number);
            CompletableFuture.runAsync(() -> shop.lockInTransaction(order)).join();
        }

        @KafkaListener(id = "onceFor", topics = "onceFor")
        void onceFor(String number) {
            Order order = shop.received("onceFor", number);
            shop.bookOnce(order, order.number() == 3);
        }

        @KafkaListener(id = "batch", topics = "batch", batch = "true")
        void batch(List<String> numbers) {
            for (String number : numbers) {
                Order order = shop.received("batch", number);
                shop.bookOnce(order, order.number() == 3);
            }
        }

        /** It has a transaction only while it fills its cache. */
        @KafkaListener(id = "secondAttempt", topics = "secondAttempt")
        void secondAttempt(String number) {
            Order order = shop.received("secondAttempt", number);
            shop.bookOnce(order, order.number() == 3 && cache.add(order));
        }

        @KafkaListener(id = "equalKeys", topics = "equalKeys")
        void equalKeys(String number) {
            shop.transfer(shop.received("equalKeys", number));
        }

        @KafkaListener(id = "blocksOnMono", topics = "blocksOnMono")
        void blocksOnMono(String number) {
            shop.bookLater(shop.received("blocksOnMono", number)).block();
        }

        @KafkaListener(id = "returnsMono", topics = "returnsMono")
        Mono<Void> returnsMono(String number) {
            return shop.bookLater(shop.received("returnsMono", number));
        }
    }

    @Component
    static class Shop {
        private final Map<Order, Integer> attempts = new ConcurrentHashMap<>();
        private final LockClient locks;
        private final TransactionTemplate transaction;
        private final Ledger ledger;

        Shop(LockClient locks, TransactionTemplate transaction, Ledger ledger) {
            this.locks = locks;
            this.transaction = transaction;
            this.ledger = ledger;
        }

        Order received(String topic, String number) {
            Order order = new Order(topic, Integer.parseInt(number));
            attempts.merge(order, 1, Integer::sum);
            return order;
        }

        void lockFirst(Order order) {
            var lock = locks.lock(order.id()).asLock();
            lock.lock();
            try {
                ledger.book(order);
            } finally {
                lock.unlock();
            }
        }

        void lockInTransaction(Order order) {
            runIn(order.number() == 3, () -> lockFirst(order));
        }

        void bookOnce(Order order, boolean inTransaction) {
            runIn(inTransaction, () -> ledger.bookOnce(order));
        }

        Mono<Void> bookLater(Order order) {
            return order.number() == 3 ? ledger.bookWithBlockingManager(order) : ledger.bookLater(order);
        }

        /** The third order is a transfer from an account to itself. */
        void transfer(Order order) {
            String to = order.number() == 3 ? order.id() : order.topic();
            ledger.debit(order.id(), () -> ledger.credit(to, order));
        }

        private void runIn(boolean inTransaction, Runnable work) {
            if (inTransaction) {
                transaction.executeWithoutResult(_ -> work.run());
            } else {
                work.run();
            }
        }
    }

    @Component
    static class Ledger {
        private final JdbcTemplate jdbc;

        Ledger(JdbcTemplate jdbc) {
            this.jdbc = jdbc;
            jdbc.execute("CREATE TABLE booking (topic text, number int)");
        }

        @Transactional
        public void book(Order order) {
            jdbc.update("INSERT INTO booking VALUES (?, ?)", order.topic(), order.number());
        }

        @Locked(name = "order", key = "#order.id()", onceFor = "1h")
        @Transactional
        public void bookOnce(Order order) {
            book(order);
        }

        @Locked(name = "order", key = "#order.id()", onceFor = "1h")
        public Mono<Void> bookLater(Order order) {
            return Mono.fromRunnable(() -> book(order));
        }

        @Locked(name = "order", key = "#order.id()", onceFor = "1h")
        @Transactional
        public Mono<Void> bookWithBlockingManager(Order order) {
            return Mono.fromRunnable(() -> book(order));
        }

        @Locked(name = "account", key = "#account", fenced = true)
        @Transactional
        public void debit(String account, Runnable credit) {
            credit.run();
        }

        @Locked(name = "account", key = "#account", fenced = true)
        @Transactional(propagation = REQUIRES_NEW)
        public void credit(String account, Order order) {
            book(order);
        }
    }

    @RestController
    static class Results {
        private final Admin admin;
        private final JdbcTemplate jdbc;
        private final Shop shop;

        Results(KafkaAdmin kafka, JdbcTemplate jdbc, Shop shop) {
            admin = Admin.create(kafka.getConfigurationProperties());
            this.jdbc = jdbc;
            this.shop = shop;
        }

        /** The state comes first, because the rest is final once the listener has left its group. */
        @GetMapping("/result/{topic}")
        public String result(@PathVariable String topic) throws Exception {
            if (attempts(topic) == 0) {
                return "not yet at the third order";
            }
            boolean hasStopped = admin.describeConsumerGroups(List.of(topic)).all().get().get(topic).members().isEmpty();
            OffsetAndMetadata committed = admin.listConsumerGroupOffsets(topic)
                    .partitionsToOffsetAndMetadata()
                    .get()
                    .get(new TopicPartition(topic, 0));
            return "%s at offset %d, booked %s".formatted(
                    hasStopped ? "stopped" : "listening",
                    committed == null ? 0 : committed.offset(),
                    jdbc.queryForList("SELECT number FROM booking WHERE topic = ? ORDER BY number", Integer.class, topic));
        }

        @GetMapping("/attempts/{topic}")
        public int attempts(@PathVariable String topic) {
            return shop.attempts.getOrDefault(new Order(topic, 3), 0);
        }

        @GetMapping("/dead-letters/{topic}")
        public long deadLetters(@PathVariable String topic) throws Exception {
            TopicPartition letters = new TopicPartition("error." + topic + "." + topic, 0);
            return admin.listOffsets(Map.of(letters, OffsetSpec.latest())).partitionResult(letters).get().offset();
        }
    }
}
