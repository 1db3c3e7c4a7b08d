package dev.mortise.lock.spring.internal.startup;

import dev.mortise.lock.spring.internal.MortiseConfigurationException;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.springframework.beans.factory.config.BeanFactoryPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.env.Environment;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Boot takes a JCache provider only if it is the only one, and {@code lock-redlock} adds Redisson's. */
public final class CacheProviders implements BeanFactoryPostProcessor {
    /** Boot declares this if caching is on, and the application has no manager of its own. */
    private static final String BOOTS_CHOICE = "cacheAutoConfigurationValidator";

    /** Boot chooses these for the application's own beans, whatever the providers are. */
    private static final Set<String> AROUND_OWN_BEANS = Set.of("SimpleCacheManager", "JCacheCacheManager");

    @Override
    public void postProcessBeanFactory(ConfigurableListableBeanFactory beans) {
        Environment environment = beans.getBean("environment", Environment.class);
        if (!beans.containsBeanDefinition(BOOTS_CHOICE)
                || !beans.containsBeanDefinition("cacheManager")
                || environment.containsProperty("spring.cache.type")
                || environment.containsProperty("spring.cache.jcache.provider")) {
            return;
        }
        Class<?> manager = beans.getType("cacheManager", false);
        if (manager == null || AROUND_OWN_BEANS.contains(manager.getSimpleName())) {
            return;
        }
        List<String> providers = providers(beans);
        if (providers.remove("org.redisson.jcache.JCachingProvider") && providers.size() == 1) {
            throw new MortiseConfigurationException(
                    "Spring Boot would ignore your JCache provider and its settings, because lock-redlock brings"
                            + " Redisson as a second one",
                    "Set spring.cache.jcache.provider=" + providers.getFirst()
                            + ". To use another kind of cache, set spring.cache.type.",
                    null);
        }
    }

    /** Asks as Boot does, so JCache's own system property counts too. */
    private static List<String> providers(ConfigurableListableBeanFactory beans) {
        Method all = ClassUtils.getMethod(
                ClassUtils.resolveClassName("javax.cache.Caching", beans.getBeanClassLoader()),
                "getCachingProviders",
                new Class<?>[0]);
        List<String> names = new ArrayList<>();
        ((Iterable<?>) Objects.requireNonNull(ReflectionUtils.invokeMethod(all, null)))
                .forEach(provider -> names.add(provider.getClass().getName()));
        return names;
    }
}
