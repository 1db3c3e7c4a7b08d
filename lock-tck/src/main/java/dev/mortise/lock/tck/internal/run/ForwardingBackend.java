package dev.mortise.lock.tck.internal.run;

import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.Holder;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import java.time.Duration;
import java.util.Collection;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.stream.Stream;

/** The base of the TCK's wrappers. The combined release and acquire is not forwarded, so that a wrapper sees both. */
public class ForwardingBackend implements LockBackend {
    private final LockBackend target;

    public ForwardingBackend(LockBackend target) {
        this.target = target;
    }

    /** Whether the backend under the TCK's wrappers overrides this default method of the SPI. */
    public static boolean overrides(LockBackend backend, String method) {
        if (backend instanceof ForwardingBackend wrapper && overrides(wrapper.target, method)) {
            return true;
        }
        return Stream.of(backend.getClass().getMethods())
                .filter(each -> each.getName().equals(method))
                .map(each -> each.getDeclaringClass())
                .anyMatch(type -> type != LockBackend.class && type != ForwardingBackend.class);
    }

    @Override
    public Guarantees guarantees() {
        return target.guarantees();
    }

    @Override
    public Attempt acquire(Claim claim, Duration patience) throws InterruptedException {
        return target.acquire(claim, patience);
    }

    @Override
    public Renewal renew(Collection<Grant> grants) {
        return target.renew(grants);
    }

    @Override
    public boolean release(Claim claim) {
        return target.release(claim);
    }

    @Override
    public Optional<Grant> adopt(Grant held, Claim heir) {
        return target.adopt(held, heir);
    }

    @Override
    public void detached(Grant grant) {
        target.detached(grant);
    }

    @Override
    public OptionalLong advance(Claim by, long from, long to) {
        return target.advance(by, from, to);
    }

    @Override
    public Map<String, Holder> holders(String prefix, int limit) {
        return target.holders(prefix, limit);
    }

    @Override
    public Optional<Holder> holder(String name) {
        return target.holder(name);
    }

    @Override
    public Optional<Holder> quarantined(String name) {
        return target.quarantined(name);
    }

    @Override
    public void close() {
        target.close();
    }
}
