package dev.mortise.lock.internal.config;

import dev.mortise.lock.internal.TokenEpochs;
import dev.mortise.lock.spi.Option;
import java.time.Duration;
import java.util.List;

/** The options that the client reads itself, on every store. */
public final class ClientOptions {

    public static final Option<Duration> LEASE =
            Option.duration("lease", "30s", "How long the store keeps a lock after its holder stops renewing it.");
    public static final Option<Duration> CALL_TIMEOUT = Option.duration(
            "call-timeout", "3s", "Timeout for a call to the store, in addition to the patience of an acquire.");
    public static final Option<String> LABEL =
            Option.text("label", "", "Identifies this client as a lock holder; default: host and process.");

    public static final Option<Duration> OUTAGE_LIMIT = Option.duration(
            "outage-limit",
            "60s",
            "How long a wait without a limit retries an unavailable store; 0 turns retries off.");
    public static final Option<Integer> TOKEN_EPOCH = Option.number(
            "token-epoch",
            0,
            0,
            TokenEpochs.LAST,
            "Raise it by one when the locks move to another store, so that tokens keep growing.");

    public static final List<Option<?>> ALL = List.of(LEASE, CALL_TIMEOUT, LABEL, OUTAGE_LIMIT, TOKEN_EPOCH);

    private ClientOptions() {}
}
