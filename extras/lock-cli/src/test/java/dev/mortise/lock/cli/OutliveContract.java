package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.mortise.lock.cli.guardian.Machine;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests that the command never outlives the lock. Each test injects a fault into the holder while a second mortise
 * waits. The second must acquire within the store's declared bound, get a larger token, and find no process of the
 * first command, not even a grandchild that ignores TERM.
 */
abstract class OutliveContract {
    static final int LEASE = 4;

    /** Seconds added to time limits for a busy machine. The safety checks use the logged tokens, not these limits. */
    static final int BUSY = 3;

    /** Every process of the first command keeps logging its token, which reveals any process that outlives the lock. */
    private static final String STUBBORN =
            "beat() { trap '' TERM; while :; do echo $MORTISE_TOKEN >>\"$0\"; sleep 0.2; done; };"
                    + " beat & (beat & sleep 100) & echo in $MORTISE_TOKEN; wait; sleep 100";

    /** The second command first records any surviving process of the first. */
    private static final String NEXT =
            "grep -lzx MORTISE_TOKEN=$(head -n 1 \"$0\") /proc/[0-9]*/environ 2>/dev/null >\"$1\"; echo $MORTISE_TOKEN >>\"$0\"; read up rest"
                    + " </proc/uptime; echo at $up token $MORTISE_TOKEN; exec sleep 0.5";

    final Processes processes = new Processes();

    @TempDir
    Path folder;

    @AfterEach
    void nothingIsLeft() throws Exception {
        try {
            processes.awaitNone(Duration.ofSeconds(LEASE + 30));
            assertThat(Mortise.tmp(folder)).isEmptyDirectory();
            long last = 0;
            for (String line : Files.readAllLines(log())) {
                long token = Long.parseLong(line);
                assertThat(token).as("a command has gone on beside the next").isGreaterThanOrEqualTo(last);
                last = token;
            }
        } finally {
            processes.close();
        }
    }

    Path log() {
        return folder.resolve("log");
    }

    Path seen() {
        return folder.resolve("seen");
    }

    ProcessBuilder holder(String... options) {
        Stream<String> words = Stream.of(
                        Stream.of("run", "x", "--lease", LEASE + "s"),
                        store().stream(),
                        Stream.of(options),
                        Stream.of("--", "sh", "-c", STUBBORN, log().toString()))
                .flatMap(some -> some);
        ProcessBuilder builder = Mortise.builder(processes, folder, words.toArray(String[]::new));
        builder.environment().put("FIRST", "yes");
        return builder;
    }

    Mortise start(ProcessBuilder builder) throws IOException {
        Mortise holder = Mortise.start(folder, builder);
        for (int tries = 1; ; tries++) {
            try {
                holder.awaitOut("in ");
                return holder;
            } catch (AssertionError e) {
                // On a busy machine the first connection can exceed the call timeout, which is a quarter of this short
                // lease.
                if (tries == 3
                        || Files.exists(log())
                        || !String.valueOf(e.getMessage()).startsWith("ended with 69")) {
                    throw e;
                }
                holder = Mortise.start(folder, builder);
            }
        }
    }

    /** Starts the second mortise. Its longer lease gives it a longer call timeout, for a busy or recovering store. */
    Mortise next() throws IOException {
        Stream<String> words = Stream.of(
                        Stream.of("run", "x", "--lease", 4 * LEASE + "s"),
                        store().stream(),
                        Stream.of("--", "sh", "-c", NEXT, log().toString(), seen().toString()))
                .flatMap(some -> some);
        return Mortise.start(processes, folder, words.toArray(String[]::new));
    }

    /** Checks the second command. {@code since} is the uptime at which the fault was injected. */
    void assertNextTakesOver(Mortise holder, Mortise next, long since) throws Exception {
        assertThat(next.exit()).as(next.err()).isZero();
        List<String> at = List.of(next.out().strip().split(" ", -1));
        long uptime = Long.parseLong(at.get(1).replace(".", ""));
        long within = (LEASE + 2 + BUSY) * 100L;
        if (uptime - since > within) {
            within += delay();
        }
        assertThat(uptime - since).isLessThanOrEqualTo(within);
        assertThat(Long.parseLong(at.get(3))).isGreaterThan(token(holder.out()));
        assertThat(seen()).as("still alive when the next command began").isEmptyFile();
    }

    /** Estimates the machine's load as the extra time of three JVM starts, in hundredths of a second. */
    private long delay() throws Exception {
        long since = Machine.uptime();
        assertThat(Mortise.start(processes, folder, "--version").exit()).isZero();
        return Math.max(0, 3 * (Machine.uptime() - since - 100));
    }

    static long token(String out) {
        Matcher in = Pattern.compile("in (\\d+)").matcher(out);
        assertThat(in.find()).as(out).isTrue();
        return Long.parseLong(in.group(1));
    }

    /** Starts the second mortise and waits until its guardian runs. */
    Mortise waiting() throws Exception {
        Mortise next = next();
        await().atMost(Mortise.LONG)
                .until(() -> ProcessHandle.of(next.pid()).stream()
                        .flatMap(ProcessHandle::children)
                        .anyMatch(ProcessHandle::isAlive));
        return next;
    }

    @Test
    void killed() throws Exception {
        Mortise holder = start(holder());
        Mortise next = waiting();
        long since = Machine.uptime();
        Processes.signal("KILL", holder.pid());
        assertNextTakesOver(holder, next, since);
    }

    /** The holder resumes after another process has taken the lock, and reports the loss. */
    @Test
    void stopped() throws Exception {
        Mortise holder = start(holder());
        Mortise next = waiting();
        long since = Machine.uptime();
        stop(holder);
        assertNextTakesOver(holder, next, since);
        Processes.signal("CONT", holder.pid());
        assertThat(holder.exit()).isEqualTo(75);
        assertThat(errors(holder))
                .startsWith("mortise: the lock 'x' was lost while the command ran")
                .hasLineCount(1);
    }

    /** Stops the holder. An override avoids moments at which a stopped client blocks the store. */
    void stop(Mortise holder) throws Exception {
        Processes.signal("STOP", holder.pid());
    }

    /** Returns the error output without warnings. */
    private static String errors(Mortise mortise) {
        return mortise.err()
                .lines()
                .filter(line -> !line.startsWith("mortise: warning: "))
                .collect(Collectors.joining("\n"));
    }

    /** Returns the arguments that select the store. */
    abstract List<String> store();

    /** Makes the store stop responding. */
    abstract void loseStore() throws Exception;

    abstract void bringStoreBack() throws Exception;

    /** When renewals fail, the command is stopped in time, and the exit code reports the loss. */
    @Test
    void storeUnreachable() throws Exception {
        Mortise holder = start(holder());
        long since = Machine.uptime();
        loseStore();
        assertThat(holder.exit()).as(holder.err()).isEqualTo(75);
        long gone = Machine.uptime();
        processes.awaitNone(Duration.ofSeconds(LEASE), "FIRST=yes");
        assertThat(gone - since).isLessThan((LEASE + 2 + BUSY) * 100L);
        assertThat(errors(holder)).startsWith("mortise: the lock 'x' was lost while the command ran");
        bringStoreBack();
        Mortise next = next();
        assertThat(next.exit()).as(next.err()).isZero();
        assertThat(seen()).isEmptyFile();
        assertThat(Long.parseLong(next.out().strip().split(" ", -1)[3])).isGreaterThan(token(holder.out()));
    }
}
