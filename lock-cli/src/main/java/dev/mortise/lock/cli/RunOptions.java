package dev.mortise.lock.cli;

import dev.mortise.lock.spi.Option;
import java.time.Duration;
import java.time.Instant;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ParseResult;

/** Reads the arguments of {@code mortise run}. */
final class RunOptions {
    private static final Option<Duration> WAIT = Option.duration("--wait", "", "");
    private static final Option<Duration> ONCE_PER = Option.duration("--once-per", "", "");
    private static final Option<Duration> LEASE = Option.duration("--lease", "30s", "");

    private RunOptions() {}

    static Run read(ParseResult parsed, Arguments arguments, int dashes) throws Failure {
        String name = parsed.matchedPositionalValue(0, null);
        int command = dashes + 1;
        if (name == null && dashes >= 0 && arguments.isDashes(command + 1)) {
            // mortise run -- -NAME -- COMMAND
            name = arguments.text(command);
            command += 2;
        }
        if (name == null) {
            throw new Failure(Failure.USAGE, "missing lock name: mortise run NAME -- COMMAND");
        }
        String line = parsed.matchedOptionValue("-c", null);
        boolean follows = dashes >= 0 && command < arguments.count();
        if (line != null && follows) {
            throw new Failure(Failure.USAGE, "two commands are given; use either -c LINE or -- COMMAND");
        }
        if (line == null && !follows) {
            throw new Failure(
                    Failure.USAGE, "no command is given; put it after two dashes: mortise run NAME -- COMMAND");
        }
        if (parsed.hasMatchedOption("--quiet")) {
            Text.beQuiet();
        }
        Admission admission = admission(parsed);
        int conflict = conflict(parsed.matchedOptionValue("--conflict-exit-code", null));
        boolean foreground = parsed.hasMatchedOption("--foreground");
        Store store =
                Store.of(parsed.matchedOptionValue("--store", null), parsed).withEnvironmentLogin();
        return new Run(
                store,
                name,
                line == null ? arguments : Arguments.forShell(line),
                line == null ? command : 0,
                lease(parsed, store),
                admission,
                conflict,
                foreground);
    }

    private static Duration lease(ParseResult parsed, Store store) throws Failure {
        String flag = parsed.matchedOptionValue("--lease", null);
        Duration option = store.lease().orElse(null);
        Duration lease = flag == null && option != null ? option : LEASE.parse(flag == null ? LEASE.fallback() : flag);
        if (lease.compareTo(Run.SHORTEST_LEASE) < 0) {
            throw new Failure(
                    Failure.USAGE,
                    (flag == null ? "option lease" : "--lease")
                            + " must be at least 2s: the guardian needs time to stop the command before the"
                            + " lease expires");
        }
        if (option != null && !option.equals(lease)) {
            Text.notice("warning: --lease overrides the store's option lease");
        }
        return lease;
    }

    private static Admission admission(ParseResult parsed) throws Failure {
        Duration patience = patience(parsed);
        String slot = parsed.matchedOptionValue("--slot", null);
        String interval = parsed.matchedOptionValue(ONCE_PER.name(), null);
        if (slot == null && interval == null) {
            return patience == null ? Admission.unlimitedWait() : Admission.within(patience);
        }
        if (patience != null && !patience.isZero()) {
            throw new Failure(Failure.USAGE, "--slot and --once-per skip a run whose lock is held; remove --wait");
        }
        if (interval == null) {
            return Admission.once(slot(Objects.requireNonNull(slot)));
        }
        if (slot != null) {
            throw new Failure(Failure.USAGE, "--slot and --once-per are mutually exclusive; give one of them");
        }
        Duration least = ONCE_PER.parse(interval);
        if (least.isZero()) {
            throw new Failure(Failure.USAGE, "--once-per must be longer than 0, such as 55m");
        }
        return Admission.atMostEvery(least);
    }

    private static Instant slot(String text) throws Failure {
        Instant slot = Slots.parse(text);
        if (slot.isAfter(Instant.now().plus(Duration.ofDays(1)))) {
            Text.notice("warning: slot " + slot + " is more than a day ahead, and blocks all earlier slots;"
                    + " mortise mark NAME --reset undoes that");
        }
        return slot;
    }

    /** Returns null for no limit. */
    private static @Nullable Duration patience(ParseResult parsed) throws Failure {
        String wait = parsed.matchedOptionValue("--wait", null);
        Duration patience = wait == null
                ? null
                : WAIT.parse(wait.strip().matches("\\d*\\.?\\d+") ? "0" + wait.strip() + "s" : wait);
        if (!parsed.hasMatchedOption("-n")) {
            return patience;
        }
        if (patience != null && !patience.isZero()) {
            throw new Failure(Failure.USAGE, "-n and --wait are mutually exclusive; give one of them");
        }
        return Duration.ZERO;
    }

    private static int conflict(@Nullable String text) throws Failure {
        if (text == null) {
            return Failure.CONFLICT;
        }
        try {
            int code = Integer.parseInt(text);
            if (code >= 0 && code <= 255) {
                return code;
            }
        } catch (NumberFormatException e) {
            // Reported below.
        }
        throw new Failure(Failure.USAGE, "--conflict-exit-code must be a number from 0 to 255");
    }
}
