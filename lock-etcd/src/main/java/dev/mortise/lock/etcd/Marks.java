package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.internal.transport.Call;
import dev.mortise.lock.etcd.internal.transport.Entry;
import dev.mortise.lock.etcd.internal.transport.Ops;
import dev.mortise.lock.etcd.internal.transport.Requests;
import dev.mortise.lock.etcd.internal.transport.Transport.Result;
import dev.mortise.lock.internal.call.Effect;
import dev.mortise.lock.internal.call.StoreFailure;
import dev.mortise.lock.internal.call.UninterruptibleCalls;
import dev.mortise.lock.internal.concurrent.Deadline;
import dev.mortise.lock.spi.Claim;
import io.etcd.jetcd.api.TxnRequest;
import java.util.List;
import java.util.OptionalLong;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Reads a mark, and replaces it if it is unchanged. The stored value includes its owner, so a resent or delayed copy of
 * a write never takes effect twice. Thread-safe.
 */
final class Marks {
    private static final Pattern VALUE = Pattern.compile(StoredLayout.FORMAT + "(\\d{1,18}):(.+)");

    private final Settings settings;
    private final Requests requests;

    Marks(Settings settings, Requests requests) {
        this.settings = settings;
        this.requests = requests;
    }

    OptionalLong advance(Claim by, long from, long to) {
        String key = StoredLayout.mark(settings.prefix(), by.name());
        String operation = (from < 0 ? "read" : "set") + " the mark of " + settings.keys(by.name());
        return UninterruptibleCalls.call(requests.shown(), operation, settings.budget(), limit -> {
            List<Entry> stored = read(key, limit);
            for (boolean unanswered = false; ; ) {
                Mark mark = stored.isEmpty() ? Mark.NONE : Mark.of(stored.get(0).value());
                if (mark.owner().equals(by.owner())) {
                    return OptionalLong.empty();
                }
                if (mark.value() > from) {
                    return OptionalLong.of(mark.value());
                }
                if (unanswered) {
                    // Writing again could repeat a reset.
                    throw StoreFailure.temporary(
                            "a request had no response, and another client has changed the mark since",
                            "read the mark before you retry",
                            Effect.POSSIBLE);
                }
                Call<Result> call = requests.txn(TxnRequest.newBuilder()
                        .addCompare(
                                stored.isEmpty()
                                        ? Ops.absent(key)
                                        : Ops.hasValue(key, stored.get(0).value()))
                        .addSuccess(Ops.put(key, StoredLayout.FORMAT + to + ":" + by.owner(), 0))
                        .addFailure(Ops.get(key)));
                Result result = call.await(limit);
                if (result.succeeded()) {
                    return OptionalLong.empty();
                }
                unanswered = call.leftUnanswered();
                stored = result.reads().get(0);
            }
        });
    }

    private List<Entry> read(String key, Deadline limit) throws StoreFailure, InterruptedException {
        try {
            return requests.read(Ops.key(key), limit);
        } catch (StoreFailure e) {
            throw e.withoutEffect();
        }
    }

    private record Mark(long value, String owner) {
        static final Mark NONE = new Mark(0, "");

        static Mark of(String stored) throws StoreFailure {
            Matcher parts = VALUE.matcher(stored);
            if (!parts.matches()) {
                throw StoredLayout.unknownFormat(stored);
            }
            return new Mark(Long.parseLong(parts.group(1)), parts.group(2));
        }
    }
}
