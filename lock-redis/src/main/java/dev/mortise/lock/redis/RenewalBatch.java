package dev.mortise.lock.redis;

import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.Renewal;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.CommandArguments;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.exceptions.JedisAskDataException;
import redis.clients.jedis.exceptions.JedisDataException;
import redis.clients.jedis.exceptions.JedisNoScriptException;
import redis.clients.jedis.exceptions.JedisRedirectionException;

/** Renews leases with one pipelined exchange per server, and follows Cluster redirects once. */
final class RenewalBatch {
    /** How many leases one run of the script renews at most: the server does nothing else meanwhile. */
    private static final int BATCH = 100;

    private final Settings settings;
    private final Connections connections;
    private final Replicas replication;

    RenewalBatch(Settings settings, Connections connections, Replicas replication) {
        this.settings = settings;
        this.connections = connections;
        this.replication = replication;
    }

    /** One pipelined exchange a server, in parallel. */
    Renewal renew(Collection<Grant> grants) {
        String tried = "renew " + grants.size() + (grants.size() == 1 ? " lease" : " leases");
        try (Deadline wait = Deadline.uninterruptible(settings.context().callTimeout())) {
            Map<HostAndPort, List<Asked>> groups = new LinkedHashMap<>();
            StoreFailure failure = null;
            for (Grant grant : grants) {
                StoredLayout keys = settings.keys(grant.name());
                int slot = settings.slot(keys);
                try {
                    groups.computeIfAbsent(connections.locate(slot, wait), at -> new ArrayList<>())
                            .add(new Asked(grant, keys, slot));
                } catch (StoreFailure e) {
                    failure = e;
                }
            }
            Answers answers = new Answers();
            if (groups.size() == 1) {
                renew(groups.values().iterator().next(), wait, answers);
            } else {
                renewInParallel(groups.values(), wait, answers);
            }
            return answers.result(failure, grants.size());
        } catch (StoreFailure e) {
            throw e.toException(settings.store(), tried);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Once one server has responded, the others get a quarter of the call timeout; their leases then stay unknown. */
    private void renewInParallel(Collection<List<Asked>> groups, Deadline wait, Answers answers)
            throws StoreFailure, InterruptedException {
        CountDownLatch left = new CountDownLatch(groups.size());
        for (List<Asked> group : groups) {
            connections.aside(() -> {
                try (Deadline own = Deadline.uninterruptible(Duration.ofNanos(Math.max(1, wait.left())))) {
                    renew(group, own, answers);
                } catch (StoreFailure e) {
                    answers.failed(e);
                } catch (InterruptedException e) {
                    throw new IllegalStateException(e);
                } finally {
                    left.countDown();
                }
            });
        }
        long most = wait.left() - settings.context().callTimeout().toNanos() / 4;
        while (left.getCount() > 0 && wait.left() > 0 && !connections.isClosed()) {
            if (left.getCount() < groups.size() && most > 0) {
                // Confirmed renewals must not wait for a slow server.
                boolean unused = wait.part(settings.context().callTimeout().dividedBy(4))
                        .await(left::await, connections::isClosed);
                return;
            }
            wait.pause(TimeUnit.MILLISECONDS.toNanos(1));
        }
    }

    private record Asked(Grant grant, StoredLayout keys, int slot) {}

    /** Collects the results from all servers. Thread-safe. */
    private static final class Answers {
        private final List<Grant> live = new ArrayList<>();
        private final List<Grant> ended = new ArrayList<>();
        private @Nullable StoreFailure failure;

        synchronized void live(Grant grant) {
            live.add(grant);
        }

        synchronized void ended(Grant grant) {
            ended.add(grant);
        }

        synchronized void failed(StoreFailure trouble) {
            failure = trouble;
        }

        /**
         * What is known.
         *
         * @throws StoreFailure if nothing is known of any
         */
        synchronized Renewal result(@Nullable StoreFailure other, int asked) throws StoreFailure {
            if (live.isEmpty() && ended.isEmpty() && asked > 0) {
                StoreFailure why = failure == null ? other : failure;
                throw why != null
                        ? why
                        : StoreFailure.temporary("no answer in time", "check that the servers answer", true, null);
            }
            return Renewal.of(live, ended);
        }
    }

    /** Renews at one server, and follows its redirects. */
    private void renew(List<Asked> group, Deadline wait, Answers answers) throws StoreFailure, InterruptedException {
        Elsewhere elsewhere = new Elsewhere();
        renew(group, null, wait, answers, elsewhere);
        if (elsewhere.isNone()) {
            return;
        }
        // Those that were answered must not wait for long.
        Deadline some = wait.part(settings.context().callTimeout().dividedBy(4));
        for (List<Asked> moved : elsewhere.moved.values()) {
            follow(moved, null, some, answers);
        }
        for (Map.Entry<HostAndPort, List<Asked>> asked : elsewhere.asked.entrySet()) {
            follow(asked.getValue(), asked.getKey(), some, answers);
        }
    }

    private void renew(
            List<Asked> group, @Nullable HostAndPort first, Deadline wait, Answers answers, Elsewhere elsewhere)
            throws StoreFailure, InterruptedException {
        List<List<Asked>> batches = batches(group);
        connections.call(Connections.Lane.RENEWALS, group.get(0).slot(), first, wait, (link, limit) -> {
            long since = settings.context().nanoTime();
            List<Object> all = renewed(link, limit, batches);
            boolean durable = replication.acknowledged(link, limit);
            JedisDataException error = null;
            boolean answered = false;
            for (int i = 0; i < batches.size(); i++) {
                if (all.get(i) instanceof List<?> leases) {
                    answered = true;
                    note(batches.get(i), leases, since, durable, answers);
                } else if (all.get(i) instanceof JedisDataException e) {
                    connections.learn(batches.get(i).get(0).slot(), link, e);
                    // Connections follows the redirect of a single batch itself.
                    if (!settings.slotted() || batches.size() == 1 || !elsewhere.note(batches.get(i), e)) {
                        error = e;
                    }
                }
            }
            if (!answered && error != null && elsewhere.isNone()) {
                throw error;
            }
            return true;
        });
    }

    /** Follows one redirect. A lease that is redirected again stays unknown until the next renewal. */
    private void follow(List<Asked> group, @Nullable HostAndPort first, Deadline wait, Answers answers)
            throws InterruptedException {
        try {
            renew(group, first, wait, answers, new Elsewhere());
        } catch (StoreFailure e) {
            answers.failed(e);
        }
    }

    /** Redirected leases, by target server. */
    private static final class Elsewhere {
        final Map<HostAndPort, List<Asked>> moved = new LinkedHashMap<>();
        final Map<HostAndPort, List<Asked>> asked = new LinkedHashMap<>();

        boolean isNone() {
            return moved.isEmpty() && asked.isEmpty();
        }

        /** Returns false if the error is not a redirect. */
        boolean note(List<Asked> batch, JedisDataException error) {
            if (!(error instanceof JedisRedirectionException to)) {
                return false;
            }
            (error instanceof JedisAskDataException ? asked : moved)
                    .computeIfAbsent(to.getTargetNode(), at -> new ArrayList<>())
                    .addAll(batch);
            return true;
        }
    }

    private static void note(List<Asked> batch, List<?> leases, long since, boolean durable, Answers answers) {
        for (int i = 0; i < batch.size(); i++) {
            Grant grant = batch.get(i).grant();
            long lease = (Long) leases.get(i);
            if (lease == 0) {
                answers.ended(grant);
            } else if (lease > 0 && durable) {
                answers.live(grant.renewed(Duration.ofMillis(lease), since));
            }
        }
    }

    /** All keys of one run must be in one slot; where there are no slots, some dozens share a run. */
    private List<List<Asked>> batches(List<Asked> group) {
        Map<Integer, List<Asked>> bySlot = new LinkedHashMap<>();
        group.forEach(asked ->
                bySlot.computeIfAbsent(asked.slot(), slot -> new ArrayList<>()).add(asked));
        List<List<Asked>> batches = new ArrayList<>();
        for (List<Asked> some : bySlot.values()) {
            for (int from = 0; from < some.size(); from += BATCH) {
                batches.add(some.subList(from, Math.min(some.size(), from + BATCH)));
            }
        }
        return batches;
    }

    /** Sends the batches in one exchange, and resends those that got NOSCRIPT with the script's text. */
    private static List<Object> renewed(Link link, Deadline wait, List<List<Asked>> batches) {
        List<Object> answers = new ArrayList<>(link.exchange(
                wait, batches.stream().map(batch -> renewal(batch, false)).toList()));
        List<Integer> again = new ArrayList<>();
        for (int i = 0; i < answers.size(); i++) {
            if (answers.get(i) instanceof JedisNoScriptException) {
                again.add(i);
            }
        }
        if (!again.isEmpty()) {
            List<Object> more = link.exchange(
                    wait,
                    again.stream()
                            .map(i -> renewal(batches.get(i), i.equals(again.get(0))))
                            .toList());
            for (int i = 0; i < again.size(); i++) {
                answers.set(again.get(i), more.get(i));
            }
        }
        return answers;
    }

    private static CommandArguments renewal(List<Asked> batch, boolean byText) {
        List<String> keys = new ArrayList<>();
        List<String> arguments = new ArrayList<>();
        for (Asked asked : batch) {
            keys.add(asked.keys().lock());
            arguments.add(asked.grant().owner());
            arguments.add(String.valueOf(asked.grant().token()));
        }
        return byText ? Script.RENEW.runByText(keys, arguments) : Script.RENEW.run(keys, arguments);
    }
}
