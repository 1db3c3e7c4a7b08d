package dev.mortise.lock.spring;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.jdbc.autoconfigure.DataSourceAutoConfiguration;
import org.springframework.boot.jdbc.autoconfigure.DataSourceTransactionManagerAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.transaction.autoconfigure.TransactionAutoConfiguration;
import org.springframework.cache.CacheManager;
import org.springframework.cache.annotation.CacheEvict;
import org.springframework.cache.annotation.CachePut;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.cache.concurrent.ConcurrentMapCacheManager;
import org.springframework.transaction.annotation.Transactional;

/** A cache on a fenced method with {@code onceFor}, whose duplicates have an empty result. */
class CachedDuplicateTest extends Fixture {
    @EnableCaching
    static class Caching {}

    static class Puts {
        @Locked(name = "a", key = "#id", onceFor = "1h", fenced = true)
        @Transactional
        @CachePut("receipts")
        public Optional<String> pay(int id) {
            return Optional.of("paid");
        }
    }

    static class Reads {
        @Locked(name = "a", key = "#id", onceFor = "1h", fenced = true)
        @Transactional
        @Cacheable("receipts")
        public Optional<String> pay(int id) {
            return Optional.of("paid");
        }
    }

    static class AsksAnArgument {
        @Locked(name = "a", key = "#id", onceFor = "1h", fenced = true)
        @Transactional
        @CachePut(
                cacheNames = "receipts",
                unless = "#id == 0 and #result == null",
                condition = "#id > 0 or #result != null")
        public Optional<String> pay(Integer id) {
            return Optional.of("paid");
        }
    }

    static class Correct {
        @Locked(name = "a", key = "#id", onceFor = "1h", fenced = true)
        @Transactional
        @CachePut(cacheNames = "receipts", unless = "#id < 0 || #result == null")
        public Optional<String> pay(int id) {
            return Optional.of("paid");
        }

        @Locked(name = "b", key = "#id", onceFor = "1h", fenced = true)
        @Transactional
        @CachePut(cacheNames = "receipts", condition = "#id > 0 and #result != null and #id < 9")
        @CacheEvict("balances")
        public Optional<String> withCondition(int id) {
            return Optional.of("paid");
        }

        @Locked(name = "c", key = "#id", onceFor = "1h")
        @CachePut("receipts")
        public Optional<String> withoutFence(int id) {
            return Optional.of("paid");
        }

        @Locked(name = "d", key = "#id", onceFor = "1h", fenced = true)
        @Transactional
        @Cacheable("seen")
        public void withoutResult(int id) {}
    }

    private final CacheManager caches = new ConcurrentMapCacheManager();

    private ApplicationContextRunner with(Class<?>... beans) {
        return application(
                        DataSourceAutoConfiguration.class,
                        DataSourceTransactionManagerAutoConfiguration.class,
                        TransactionAutoConfiguration.class)
                .withBean(CacheManager.class, () -> caches)
                .withUserConfiguration(beans);
    }

    @ParameterizedTest
    @ValueSource(classes = {Puts.class, Reads.class, AsksAnArgument.class})
    void aCacheThatWouldStoreTheEmptyResultIsRefusedIfCachingIsOn(Class<?> bean) {
        with(Caching.class, bean)
                .run(context -> assertThat(context).getFailure().hasMessageContaining("unless = \"#result == null\""));
        with(bean).run(context -> assertThat(context).hasNotFailed());
    }

    @Test
    void withTheRemedyAReaderStillFindsTheResult() {
        with(Caching.class, Correct.class).run(context -> {
            Correct payments = context.getBean(Correct.class);
            assertThat(payments.pay(1)).contains("paid");
            assertThat(payments.withCondition(2)).contains("paid");
            store.evict("a:1#once");
            store.evict("b:2#once");

            assertThat(payments.pay(1)).isEmpty();
            assertThat(payments.withCondition(2)).isEmpty();
            assertThat(caches.getCache("receipts").get(1, String.class)).isEqualTo("paid");
            assertThat(caches.getCache("receipts").get(2, String.class)).isEqualTo("paid");
        });
    }
}
