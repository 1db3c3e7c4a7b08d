package dev.mortise.lock.tck.internal.process;

import static dev.mortise.lock.tck.internal.process.BackendProcess.text;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.spi.Attempt;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.tck.Store;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;

/** A backend that runs in a {@link BackendProcess}, so that it can have its own environment. Acquires never wait. */
public final class RemoteBackend implements LockBackend {
    private final Guarantees guarantees;
    private final Processes lane;
    private final ProcessClient client;

    /**
     * Starts the process, which connects to the store's URI.
     *
     * @param longest the timeout of each call
     * @param launcher the words before {@code java} in the command
     */
    public RemoteBackend(
            Store store, Guarantees guarantees, Duration longest, List<String> launcher, List<String> jvmOptions)
            throws IOException, InterruptedException {
        this.guarantees = guarantees;
        lane = new Processes(store, "", Duration.ZERO, longest, BackendProcess.class);
        try {
            client = lane.start(launcher, jvmOptions);
        } catch (IOException | RuntimeException e) {
            lane.close();
            throw e;
        }
    }

    /** How far the process's wall clock is ahead of this one's. */
    public Duration clockOffset() {
        return Duration.ofMillis(Long.parseLong(call("clock")) - System.currentTimeMillis());
    }

    /** Whether the process has a TCP connection, as a client of a server does. */
    public boolean isConnected() {
        return call("connected").equals("yes");
    }

    @Override
    public Guarantees guarantees() {
        return guarantees;
    }

    @Override
    public Attempt acquire(Claim claim, Duration patience) {
        return grant(call("acquire " + text(claim))).map(Attempt::granted).orElse(Attempt.held(Duration.ofMillis(1)));
    }

    @Override
    public Renewal renew(Collection<Grant> grants) {
        List<Grant> live = new ArrayList<>();
        List<Grant> ended = new ArrayList<>();
        for (Grant grant : grants) {
            String response = call("renew " + text(grant));
            if (!response.equals("unknown")) {
                grant(response).ifPresentOrElse(live::add, () -> ended.add(grant));
            }
        }
        return Renewal.of(live, ended);
    }

    @Override
    public boolean release(Claim claim) {
        return call("release " + text(claim)).equals("yes");
    }

    @Override
    public Optional<Grant> adopt(Grant held, Claim heir) {
        return grant(call("adopt " + text(held) + " " + text(heir)));
    }

    private static Optional<Grant> grant(String response) {
        return response.equals("no")
                ? Optional.empty()
                : Optional.of(
                        BackendProcess.grant(List.of(response.split(" ", -1)).iterator()));
    }

    private String call(String command) {
        try {
            String response = client.sendCommand(command).get(lane.longest().toNanos(), TimeUnit.NANOSECONDS);
            if (response.isEmpty() || response.startsWith("error ")) {
                throw failure(response.isEmpty() ? "it exited" : response, null);
            }
            return response;
        } catch (IOException | ExecutionException | TimeoutException e) {
            throw failure(e.toString(), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw failure("interrupted", e);
        }
    }

    private static LockStoreException failure(String what, @Nullable Exception cause) {
        return LockStoreException.transientFailure(
                "a client process", what, "see the rule's hints", /* mayHaveTakenEffect= */ true, cause);
    }

    /** Lets the process exit by itself first, because a launcher that is killed cannot clean up. */
    @Override
    public void close() {
        try (lane) {
            client.process().getOutputStream().close();
            if (!client.process().waitFor(lane.longest().toNanos(), TimeUnit.NANOSECONDS)) {
                client.process().descendants().forEach(ProcessHandle::destroyForcibly);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
