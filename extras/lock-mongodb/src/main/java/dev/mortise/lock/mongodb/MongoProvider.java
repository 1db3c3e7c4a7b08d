package dev.mortise.lock.mongodb;

import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.BackendProvider;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.StoreUri;
import java.util.List;
import java.util.Map;

/** Opens {@code mongodb://} and {@code mongodb+srv://}. {@link java.util.ServiceLoader} finds it. */
public final class MongoProvider implements BackendProvider {
    public MongoProvider() {}

    @Override
    public Map<String, Guarantees> schemes() {
        return Map.of("mongodb", MongoBackend.GUARANTEES, "mongodb+srv", MongoBackend.GUARANTEES);
    }

    @Override
    public List<Option<?>> options() {
        return UriOptions.ALL;
    }

    @Override
    public LockBackend open(StoreUri uri, BackendContext context) {
        Driver.requireTimeouts(uri.toString());
        Requests requests =
                new Requests(uri.toString(), new UriClient(uri, context.callTimeout()), context.callTimeout());
        return new CombiningBackend(requests, context).checked();
    }
}
