package org.example;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.github.benmanes.caffeine.jcache.spi.CaffeineCachingProvider;
import java.util.List;
import org.springframework.boot.cache.autoconfigure.CacheAutoConfiguration;
import org.springframework.boot.test.context.FilteredClassLoader;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.cache.Cache;
import org.springframework.cache.CacheManager;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.cache.concurrent.ConcurrentMapCache;
import org.springframework.cache.concurrent.ConcurrentMapCacheManager;

/** The application has Caffeine's JCache provider and {@code lock-redlock}. */
public class JCacheCases {
    private static final String PROVIDER = CaffeineCachingProvider.class.getName();
    private static final String REMEDY = "spring.cache.jcache.provider=" + PROVIDER;

    @EnableCaching
    static class Caching {}

    private static ApplicationContextRunner caching() {
        return Cases.withMortise(CacheAutoConfiguration.class).withUserConfiguration(Caching.class);
    }

    public void anApplicationThatHasChosenNothingIsRefused() {
        caching().run(beans -> assertThat(beans).getFailure().hasMessageContaining(REMEDY));
    }

    public void withTheRemedyEntriesExpire() {
        caching().withPropertyValues(REMEDY).run(beans -> {
            Cache prices = beans.getBean(CacheManager.class).getCache("prices");
            prices.put("tea", 3);
            await().until(() -> prices.get("tea") == null);
        });
    }

    public void anyOtherChoiceIsAccepted() {
        assertThat(List.of(
                        Cases.withMortise(CacheAutoConfiguration.class),
                        caching().withPropertyValues("spring.cache.type=caffeine"),
                        caching().withBean("cacheManager", CacheManager.class, ConcurrentMapCacheManager::new),
                        caching().withBean(Cache.class, () -> new ConcurrentMapCache("prices")),
                        caching()
                                .withBean(
                                        "ownManager",
                                        javax.cache.CacheManager.class,
                                        () -> new CaffeineCachingProvider().getCacheManager()),
                        // JCache remembers its providers for each class loader.
                        caching()
                                .withClassLoader(new FilteredClassLoader("absent"))
                                .withSystemProperties("javax.cache.spi.CachingProvider=" + PROVIDER),
                        caching().withClassLoader(new FilteredClassLoader("dev.mortise.lock.redlock"))))
                .allSatisfy(application -> application.run(beans -> assertThat(beans).hasNotFailed()));
    }
}
