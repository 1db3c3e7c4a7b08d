package dev.mortise.lock.tck.internal.process;

import dev.mortise.lock.Lease;
import dev.mortise.lock.LeaseLostException;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockEvent;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.Retries;
import dev.mortise.lock.internal.Threads;
import dev.mortise.lock.internal.UriText;
import dev.mortise.lock.tck.ProtectedResource;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.Base64;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/**
 * A program that runs one client, so that the kit can pause and kill it. It executes commands from standard input, and
 * exits when that closes, and thus with its parent. It logs each call to a file, unbuffered, before and after making
 * it, so that a kill loses nothing. {@link ClientLog} parses the file.
 *
 * <p>The arguments are: the prefix of lock names, the lease in milliseconds, the log file, the class and argument of
 * the resource (empty for a {@link FileResource} beside the log), and the connect timeout in milliseconds.
 *
 * <p>The input starts with the store's URI and options, which other users of the machine must not see. Each is one line
 * in Base64, because it may contain any character; an empty line ends them. The process responds {@code ready} with its
 * clock reading, or exits after {@code unavailable} with the store and the error, both in Base64. Each further line has
 * a number, a command and its arguments. The process responds {@code ok} with the number when the command has finished.
 *
 * <p>Like an application, the client reads the resource after a grant and writes an update before a release. A holder
 * that has lost its lease still writes, because it may not know of the loss.
 */
public class ClientProcess {

    /** The final acquire waits this many times longer if the store has not responded, because it may be slow. */
    static final int NO_RESPONSE_FACTOR = 3;

    /** The interval at which each lease is sampled, in milliseconds. */
    private static final int SAMPLE_MILLIS = 10;

    /** The number of samples within which the client's listener is notified of a renewal. */
    private static final int MAX_LATE_SAMPLES = 50;

    private final String[] arguments;
    private final PrintStream out = System.out;
    private final ExecutorService pool = Executors.newCachedThreadPool(Threads.factory("step"));

    /** The most recently granted lease of each name, until it is released. */
    private final Map<String, Held> latest = new ConcurrentHashMap<>();

    private final Queue<Held> watched = new ConcurrentLinkedQueue<>();

    /** The last command started for each name. The next command for that name runs after it. */
    private final Map<String, CompletableFuture<Void>> lastCommands = new ConcurrentHashMap<>();

    private final AtomicInteger running = new AtomicInteger();
    private final long lease;
    private volatile long lastSample = System.nanoTime();
    private volatile long lastPause = lastSample - TimeUnit.DAYS.toNanos(1);
    private @Nullable FileChannel file;
    private @Nullable LockClient client;
    private @Nullable ProtectedResource resource;

    /** A lease, from its grant until it is released. */
    private static final class Held {
        final int attempt;
        final Lease lease;
        boolean ended;
        boolean over;
        long seen;
        long end;
        long latestEnd;
        /** When the lease was seen held after its deadline, or zero. {@code lateBy} is the excess. */
        long late;

        long lateBy;
        int lateSamples;
        final AtomicInteger renewals = new AtomicInteger();

        /** The number of renewals at the last sample. */
        int seenRenewals;

        @Nullable
        Long base;

        int writes;

        Held(int attempt, Lease lease) {
            this.attempt = attempt;
            this.lease = lease;
        }
    }

    public ClientProcess(String[] arguments) {
        this.arguments = arguments;
        lease = TimeUnit.MILLISECONDS.toNanos(Long.parseLong(arguments[1]));
    }

    public static void main(String[] arguments) throws Exception {
        new ClientProcess(arguments).run();
    }

    /** The kit's own tests override this to simulate a faulty client. */
    public boolean isHeld(Lease lease) {
        return lease.isHeld();
    }

    public final void run() throws Exception {
        // Keep the output of libraries out of the responses.
        System.setOut(System.err);
        Map<String, String> options =
                new HashMap<>(Map.of("lease", lease / 1_000_000 + "ms", "call-timeout", lease / 4_000_000 + "ms"));
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        String uri = readStore(in, options);
        UriText.of(uri).get("call-timeout").ifPresent(given -> options.put("call-timeout", given));
        Path path = Path.of(arguments[2]);
        String type = arguments[3];
        try (FileChannel opened = FileChannel.open(path, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
                ProtectedResource accessed = type.isEmpty()
                        ? new FileResource(String.valueOf(path.getParent()))
                        : Class.forName(type)
                                .asSubclass(ProtectedResource.class)
                                .getConstructor(String.class)
                                .newInstance(arguments[4]);
                LockClient locks = connect(uri, options)) {
            resource = accessed;
            client = locks;
            warmUp();
            file = opened;
            Threads.start("looks", this::watch);
            // The parent checks this reading against its own clock.
            respond("ready " + System.nanoTime());
            for (String line = in.readLine(); line != null; line = in.readLine()) {
                begin(line.split(" ", -1));
            }
        }
        Runtime.getRuntime().halt(0);
    }

    /** Reads the start of the input: returns the store's URI, and adds its options to the map. */
    static String readStore(BufferedReader in, Map<String, String> options) throws IOException {
        String uri = "";
        for (String line = in.readLine(); line != null && !line.isEmpty(); line = in.readLine()) {
            String text = new String(Base64.getDecoder().decode(line), StandardCharsets.UTF_8);
            int equals = text.indexOf('=');
            if (uri.isEmpty()) {
                uri = text;
            } else {
                options.put(text.substring(0, equals), text.substring(equals + 1));
            }
        }
        return uri;
    }

    /** The name of the lock that each process uses to warm up. */
    public static String warmUpLock(String prefix) {
        return prefix + "warm";
    }

    /** Runs a few calls in advance, because a first call in a cold JVM takes a large part of a short lease. */
    private void warmUp() throws InterruptedException {
        String name = warmUpLock(arguments[0]);
        for (int i = 0; i < 3; i++) {
            Held held = acquire(i, name, Duration.ZERO, new AtomicReference<>());
            if (held != null) {
                release(held);
            }
        }
        watched.clear();
    }

    /** Connects with retries: on a busy machine or during a fault, the store may miss the short call timeout. */
    private LockClient connect(String uri, Map<String, String> options) throws InterruptedException {
        long until = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(Long.parseLong(arguments[5]));
        try {
            return Retries.on(LockStoreException.class, (e, attempts) -> System.nanoTime() - until <= 0)
                    .callInterruptibly(
                            Duration.ofMillis(50),
                            () -> LockClient.builder(uri, options)
                                    .listener(this::onEvent)
                                    .build());
        } catch (LockStoreException e) {
            respond(unavailable(e));
            throw e;
        }
    }

    static String unavailable(LockStoreException e) {
        return "unavailable " + base64(e.store()) + " " + base64(String.valueOf(e.getMessage()));
    }

    private static String base64(String text) {
        return Base64.getEncoder().encodeToString(text.getBytes(StandardCharsets.UTF_8));
    }

    private synchronized void respond(String line) {
        out.println(line);
        out.flush();
    }

    private interface Task {
        String run() throws Exception;
    }

    private void begin(String[] words) {
        String number = words[0];
        switch (words[1]) {
            case "acquire" -> inBackground(number, () -> acquire(words));
            case "last" -> inBackground(number, () -> last(words));
            case "adopt" -> inBackground(number, () -> adopt(words));
            case "finish" ->
                pool.execute(() -> {
                    finish();
                    respond("ok " + number + " ");
                });
            case "release" -> inOrder(number, words[2], this::release);
            case "read" -> inOrder(number, words[2], this::read);
            case "write" -> inOrder(number, words[2], this::write);
            case "detach" -> inOrder(number, words[2], this::detach);
            default -> throw new IllegalArgumentException("unknown command: " + words[1]);
        }
    }

    private void inBackground(String number, Task task) {
        running.incrementAndGet();
        pool.execute(() -> done(number, task));
    }

    private interface Use {
        String of(Held held) throws Exception;
    }

    private void inOrder(String number, String name, Use use) {
        running.incrementAndGet();
        lastCommands.compute(
                name,
                (n, before) -> (before == null ? CompletableFuture.<Void>completedFuture(null) : before)
                        .thenRunAsync(
                                () -> done(number, () -> {
                                    Held held = latest.get(name);
                                    return held == null ? "" : use.of(held);
                                }),
                                pool));
    }

    private void done(String number, Task task) {
        String what = "";
        try {
            what = task.run();
        } catch (Throwable e) {
            e.printStackTrace();
            log("failed", 0, System.nanoTime(), e.toString().replaceAll("\\s", "_"));
        } finally {
            running.decrementAndGet();
        }
        respond("ok " + number + " " + what);
    }

    private LockClient locks() {
        LockClient locks = client;
        if (locks == null) {
            throw new IllegalStateException("not connected");
        }
        return locks;
    }

    private ProtectedResource resource() {
        ProtectedResource accessed = resource;
        if (accessed == null) {
            throw new IllegalStateException("the protected resource is not open");
        }
        return accessed;
    }

    // Commands

    private String acquire(String[] words) {
        int attempt = Integer.parseInt(words[2]);
        Duration patience = Duration.ofNanos(Long.parseLong(words[4]));
        return acquire(attempt, words[3], patience, new AtomicReference<>()) == null ? "none" : "granted";
    }

    /**
     * Returns the lease, or null if it was not granted.
     *
     * @param unanswered receives the exception, or null if there was none
     */
    private @Nullable Held acquire(
            int attempt, String name, Duration patience, AtomicReference<@Nullable Exception> unanswered) {
        long requested = System.nanoTime();
        log("acquire", attempt, requested, name);
        Optional<Lease> lease;
        try {
            lease = locks().lock(name).tryAcquire(patience);
            unanswered.set(null);
        } catch (LockStoreException | InterruptedException e) {
            unanswered.set(e);
            log("unknown", attempt, System.nanoTime(), e.toString().replaceAll("\\s", "_"));
            return null;
        } catch (RuntimeException e) {
            unanswered.set(e);
            log("failed", attempt, System.nanoTime(), e.toString().replaceAll("\\s", "_"));
            return null;
        }
        if (lease.isEmpty()) {
            long now = System.nanoTime();
            // A paused process also gets an empty result if the lock was granted but the lease has since expired.
            boolean wasPaused = lastPause - requested >= 0 || now - lastSample > this.lease / 4;
            log(wasPaused ? "unknown" : "refused", attempt, now, "");
            return null;
        }
        return granted(attempt, lease.get(), "granted");
    }

    private Held granted(int attempt, Lease lease, String what) {
        Held held = new Held(attempt, lease);
        long before = System.nanoTime();
        long remaining = lease.remaining().toNanos();
        long after = System.nanoTime();
        held.end = before + remaining;
        held.latestEnd = after + remaining;
        held.seen = before;
        log(what, attempt, after, lease.token() + " " + held.end);
        watched.add(held);
        read(held);
        latest.put(lease.name(), held);
        return held;
    }

    /** The final acquire: retries until granted or timed out. The timeout is longer while there is no response. */
    private String last(String[] words) throws InterruptedException {
        int attempt = Integer.parseInt(words[2]);
        String name = words[3];
        long wait = Long.parseLong(words[4]);
        long begun = System.nanoTime();
        boolean answered = false;
        AtomicReference<@Nullable Exception> unanswered = new AtomicReference<>();
        while (true) {
            long left = begun + (answered ? wait : NO_RESPONSE_FACTOR * wait) - System.nanoTime();
            if (left <= 0) {
                Exception last = unanswered.get();
                boolean mayBeSlow = last instanceof LockStoreException known && known.isTransient();
                return last == null
                        ? "no"
                        : (mayBeSlow ? "transient " : "") + last.toString().replaceAll("\\s", " ");
            }
            Held held = acquire(attempt++, name, Duration.ofNanos(Math.min(left, wait)), unanswered);
            if (held != null) {
                release(held);
                return "granted";
            }
            answered |= unanswered.get() == null;
            // The pause keeps the retries within the 1,000 attempt numbers reserved for them.
            TimeUnit.NANOSECONDS.sleep(wait / 300);
        }
    }

    private String adopt(String[] words) {
        int attempt = Integer.parseInt(words[2]);
        String name = words[3];
        log("adopt", attempt, System.nanoTime(), name + " " + words[4]);
        try {
            Optional<Lease> lease = locks().lock(name).adopt(words[5]);
            if (lease.isPresent()) {
                granted(attempt, lease.get(), "adopted");
            } else {
                log("unheired", attempt, System.nanoTime(), "");
            }
        } catch (LockStoreException e) {
            log("unadopted", attempt, System.nanoTime(), "");
        }
        return "";
    }

    private String read(Held held) {
        int attempt = held.attempt;
        log("read", attempt, System.nanoTime(), String.valueOf(held.lease.token()));
        try {
            OptionalLong value = resource().read(held.lease.name(), held.lease.token());
            log(
                    value.isPresent() ? "seen" : "stale",
                    attempt,
                    System.nanoTime(),
                    value.isPresent() ? String.valueOf(value.getAsLong()) : "");
            held.base = value.isPresent() ? Long.valueOf(value.getAsLong()) : held.base;
        } catch (Exception e) {
            log("unread", attempt, System.nanoTime(), "");
        }
        return "";
    }

    private String write(Held held) {
        Long base = held.base;
        if (base == null) {
            return "";
        }
        int attempt = held.attempt;
        // The value is unique across all writes.
        long value = attempt * 1_000L + ++held.writes;
        log("write", attempt, System.nanoTime(), held.lease.token() + " " + base + " " + value);
        try {
            boolean accepted = resource().write(held.lease.name(), held.lease.token(), value);
            log(accepted ? "written" : "rejected", attempt, System.nanoTime(), "");
            held.base = accepted ? Long.valueOf(value) : base;
        } catch (Exception e) {
            log("unwritten", attempt, System.nanoTime(), "");
            // The resource's current value is unknown.
            held.base = null;
        }
        return "";
    }

    private String release(Held held) {
        write(held);
        int attempt = held.attempt;
        synchronized (held) {
            held.ended = true;
            log("release", attempt, System.nanoTime(), "");
        }
        latest.remove(held.lease.name(), held);
        try {
            boolean live = held.lease.release();
            long now = System.nanoTime();
            // After the deadline, a result of false comes from the client and not from the store.
            log(live ? "released" : now < held.end && !held.over ? "gone" : "unreleased", attempt, now, "");
        } catch (LockStoreException e) {
            log("unreleased", attempt, System.nanoTime(), "");
        }
        return "";
    }

    private String detach(Held held) {
        int attempt = held.attempt;
        synchronized (held) {
            held.ended = true;
            log("detach", attempt, System.nanoTime(), String.valueOf(held.lease.token()));
        }
        try {
            String ticket = held.lease.detach();
            log("detached", attempt, System.nanoTime(), "");
            latest.remove(held.lease.name(), held);
            return attempt + " " + ticket;
        } catch (LockStoreException | LeaseLostException | IllegalStateException e) {
            log("undetached", attempt, System.nanoTime(), "");
            return "";
        }
    }

    /** Waits for all commands, releases all leases and stops sampling them, so that the next scenario can start. */
    private void finish() {
        while (true) {
            int before = running.get();
            latest.forEach((name, held) -> {
                CompletableFuture<Void> released = new CompletableFuture<>();
                lastCommands.compute(
                        name,
                        (n, previous) -> (previous == null ? CompletableFuture.<Void>completedFuture(null) : previous)
                                .thenRunAsync(
                                        () -> {
                                            if (latest.get(name) == held) {
                                                release(held);
                                            }
                                            released.complete(null);
                                        },
                                        pool));
                released.join();
            });
            boolean doubtful = watched.stream().anyMatch(held -> held.late != 0);
            if (before == 0 && running.get() == 0 && latest.isEmpty() && !doubtful) {
                watched.clear();
                lastCommands.clear();
                return;
            }
            pause();
        }
    }

    private static void pause() {
        try {
            TimeUnit.MILLISECONDS.sleep(SAMPLE_MILLIS);
        } catch (InterruptedException e) {
            throw new IllegalStateException("unexpected interrupt", e);
        }
    }

    // Sampling of leases

    private void onEvent(LockEvent event) {
        if (event.kind() != LockEvent.Kind.RENEWED && event.kind() != LockEvent.Kind.UNCERTAIN) {
            return;
        }
        for (Held held : watched) {
            if (held.lease.name().equals(event.name())
                    && held.lease.token() == event.token().orElse(0)) {
                if (event.kind() == LockEvent.Kind.RENEWED) {
                    held.renewals.incrementAndGet();
                } else {
                    log("uncertain", held.attempt, System.nanoTime(), "");
                }
            }
        }
    }

    private void watch() {
        while (true) {
            long now = System.nanoTime();
            if (now - lastSample > lease / 4) {
                lastPause = now;
            }
            lastSample = now;
            watched.forEach(this::watch);
            pause();
        }
    }

    /** Samples a lease, and logs how its state differs from the previous sample. */
    private void watch(Held held) {
        synchronized (held) {
            int renewals = held.renewals.get();
            if (held.late != 0) {
                late(held, renewals);
            }
            if (held.ended || held.late != 0) {
                return;
            }
            long before = System.nanoTime();
            boolean reportedHeld = isHeld(held.lease);
            long remaining = held.lease.remaining().toNanos();
            long after = System.nanoTime();
            if (!reportedHeld) {
                if (!held.over) {
                    held.over = true;
                    log("over", held.attempt, before, held.seen + (before >= held.latestEnd ? " deadline" : " before"));
                }
                return;
            }
            if (held.over && held.latestEnd != Long.MAX_VALUE) {
                held.latestEnd = Long.MAX_VALUE;
                log("again", held.attempt, before, "");
            } else if (before >= held.latestEnd && renewals == held.seenRenewals) {
                // This is a violation unless a renewal arrived in time, which the listener may report a little later.
                held.late = before;
                held.lateBy = before - held.latestEnd;
                held.lateSamples = 0;
            }
            if (remaining > 0 && before + remaining > held.end + 1_000_000) {
                held.end = before + remaining;
                log("held", held.attempt, after, held.seen + " " + held.lease.token() + " " + held.end);
                held.latestEnd = Math.max(held.latestEnd, after + remaining);
            }
            if (held.late == 0) {
                held.seenRenewals = renewals;
            }
            held.seen = before;
        }
    }

    /** Clears a suspected overrun of the deadline if a renewal is reported in time, and otherwise logs it. */
    private void late(Held held, int renewals) {
        if (renewals != held.seenRenewals) {
            held.late = 0;
            held.seenRenewals = renewals;
        } else if (++held.lateSamples > MAX_LATE_SAMPLES) {
            log("late", held.attempt, held.late, String.valueOf(held.lateBy));
            held.late = 0;
            held.over = true;
            held.latestEnd = Long.MAX_VALUE;
        }
    }

    private synchronized void log(String what, int attempt, long at, String more) {
        String line = what + " " + attempt + " " + at + " " + more + "\n";
        FileChannel channel = file;
        try {
            if (channel != null) {
                channel.write(ByteBuffer.wrap(line.getBytes(StandardCharsets.UTF_8)));
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
