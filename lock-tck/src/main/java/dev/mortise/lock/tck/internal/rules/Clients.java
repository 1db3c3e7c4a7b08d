package dev.mortise.lock.tck.internal.rules;

import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.Faults;
import dev.mortise.lock.tck.Store;
import dev.mortise.lock.tck.internal.rules.Parallel.Task;
import dev.mortise.lock.tck.internal.scenario.Scenario;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The kit's backend instances for the store under test. They open on first use, and again after {@link #close}. */
public final class Clients {
    /** How many scenarios with faults run at once, if the store offers separate networks. */
    private static final int PLACES = 4;

    private final List<List<LockBackend>> clients = new ArrayList<>();
    private final List<Place> apart = new ArrayList<>();
    private @Nullable Guarantees guarantees;
    private final Store store;
    private final Settings settings;
    private final Deployment deployment;

    public Clients(Store store, Settings settings, Deployment deployment) {
        this.store = store;
        this.settings = settings;
        this.deployment = deployment;
    }

    /**
     * The clients that play a scenario.
     *
     * @param faults faults that affect only these clients; null if other scenarios share their network
     */
    record Place(
            Store store,
            List<LockBackend> clients,
            @Nullable Faults faults) {}

    public Guarantees guarantees() {
        Guarantees known = guarantees;
        if (known == null) {
            known = deployment.inspect(() -> ofWorker(0).get(0)).guarantees();
            if (settings.alone()) {
                // Later warnings would be about the faults that the kit injects.
                deployment.stopCollecting();
            }
            guarantees = known;
        }
        return known;
    }

    synchronized List<LockBackend> ofWorker(int worker) {
        while (clients.size() <= worker) {
            List<LockBackend> some = new ArrayList<>();
            for (int i = 0; i < Scenario.CLIENTS; i++) {
                some.add(store.connect());
            }
            clients.add(some);
        }
        return clients.get(worker);
    }

    Place here() {
        return new Place(store, ofWorker(0), store.faults().orElse(null));
    }

    /** Views of the store with separate faults, or the store itself if it offers none. */
    List<Place> apart() throws Exception {
        while (apart.size() < PLACES) {
            Store view = store.apart().orElse(null);
            if (view == null) {
                return List.of(here());
            }
            List<LockBackend> own = new ArrayList<>();
            apart.add(new Place(view, own, view.faults().orElseThrow()));
            for (int i = 0; i < Scenario.CLIENTS; i++) {
                own.add(view.connect());
            }
        }
        return apart;
    }

    /** Closes all clients, so that their reconnections do not slow the tests of store faults. */
    public void close() throws Exception {
        List<Task> closing = new ArrayList<>();
        synchronized (this) {
            for (List<LockBackend> some : clients) {
                closing.add(() -> some.forEach(LockBackend::close));
            }
            clients.clear();
        }
        for (Place each : apart) {
            closing.add(() -> {
                each.clients.forEach(LockBackend::close);
                each.store.close();
            });
        }
        apart.clear();
        Parallel.run(closing);
    }
}
