package dev.mortise.lock.spring;

import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import java.util.Map;
import java.util.function.Consumer;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.env.Environment;

final class RedisSource implements StoreSource {
    RedisSource(ConfigurableListableBeanFactory beans, Environment environment, Map<String, String> options) {}

    @Override
    public String scheme() {
        return "redis";
    }

    @Override
    public LockBackend open(BackendContext context, Consumer<AutoCloseable> owned) {
        throw new UnsupportedOperationException();
    }
}
