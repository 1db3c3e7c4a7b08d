package dev.mortise.lock.mongodb;

import com.mongodb.client.MongoClient;
import com.mongodb.client.MongoClients;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.testing.OwnClientStore;
import dev.mortise.lock.tck.testing.StoreTck;
import java.io.IOException;
import java.time.Duration;
import java.util.Set;

/** Checks the rules on a standalone server, over an application's client that does not wait for its writes. */
@Thorough
class OverClientTckTest extends StoreTck {
    @Override
    protected Store store() throws IOException {
        return new OwnClientStore<>(
                MongoStore.standalone(), "a MongoClient", Duration.ofSeconds(3), (store, context, onClose) -> {
                    MongoClient client = MongoClients.create(store.uri().orElseThrow() + "/?w=0");
                    onClose.accept(client::close);
                    return MongoLocks.over(client.getDatabase("mortise"), context);
                });
    }

    /** By default the driver does not check or replace idle connections. */
    @Override
    protected Set<String> toleratedFailures() {
        return Set.of("8.5");
    }
}
