package dev.mortise.lock.redis;

import dev.mortise.lock.internal.Backoff;
import dev.mortise.lock.internal.Deadline;
import dev.mortise.lock.internal.StoreFailure;
import dev.mortise.lock.internal.Threads;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import redis.clients.jedis.JedisPubSub;
import redis.clients.jedis.exceptions.JedisDataException;
import redis.clients.jedis.exceptions.JedisException;

/**
 * Tells waiters that they were given a lock, or that one is free, over one connection however many names and waiters there
 * are. It is opened for the first waiter, and closed some seconds after the last.
 *
 * <p>Who was given a lock and does not hear of it finds out when he asks. So a loss of messages must be noticed or harmless:
 * whoever waits has an acknowledged subscription from before he last asked; when the connection breaks, all are woken, and once
 * more when it is subscribed again; one that is silent for long is asked for a sign of life; and a waiter comes back by himself
 * when the holder's lease would end, or after a few seconds.
 */
final class Subscriber {
    private static final Logger LOG = System.getLogger(Subscriber.class.getName());

    /** How long a subscription is kept for the next waiter of the name. */
    static final long LINGER = TimeUnit.SECONDS.toNanos(3);

    /** So long a connection may be silent while somebody waits. */
    static final long SILENCE = TimeUnit.SECONDS.toNanos(10);

    /** So long is left to the first in line, to ask before the others; and so long to each who is before them. */
    private static final long GIVE_WAY = TimeUnit.MILLISECONDS.toNanos(2);

    private static final long EACH = TimeUnit.MICROSECONDS.toNanos(100);

    /**
     * How long a waiter relies on notifications before it sends another request. A deleted key publishes nothing, and a
     * dropped connection delivers nothing. With the {@code PING} before it, this stays below one request a second.
     */
    private static final long POLL = TimeUnit.MILLISECONDS.toNanos(2500);

    private static final long FIRST_PAUSE = TimeUnit.MILLISECONDS.toNanos(40);
    private static final long LONGEST_PAUSE = TimeUnit.SECONDS.toNanos(1);

    private final Connections servers;
    private final long callTimeout;

    /** How this client is called in the lines of those who wait. */
    private final String self =
            String.format(Locale.ROOT, "%08x", ThreadLocalRandom.current().nextInt());

    /** Where this client alone is told what it was given. */
    private final String own;

    /** Guards all below. Held for moments; nothing is sent under it. */
    private final ReentrantLock mutex = new ReentrantLock();

    private final Map<String, Topic> topics = new HashMap<>();

    /** Who waits, by owner. */
    private final Map<String, Place> places = new HashMap<>();

    /** Signalled when somebody waits no more. */
    private final Condition left = mutex.newCondition();

    /** A number for each question of who waits, so that an answer to an earlier one is not taken for one to the last. */
    private long questions;

    /** Kept by whoever sends, so that what is sent is in the order in which it was decided. Taken before the mutex. */
    private final ReentrantLock sending = new ReentrantLock();

    /** While there is a thread that keeps a connection, or tries to. */
    private boolean running;

    private @Nullable Session session;

    /** How many connections have failed. */
    private long failures;

    private boolean closed;

    /** Whether a refusal was told of. For the one thread that runs. */
    private volatile boolean told;

    /** In nanoseconds. Tests lengthen it, so that a poll cannot hide a lost notification. */
    volatile long pollInterval = POLL;

    Subscriber(Connections servers, String prefix, long callTimeout) {
        this.servers = servers;
        this.own = prefix + ":to:" + self;
        this.callTimeout = callTimeout;
    }

    /** Who waits for one name. */
    private final class Topic {
        private final String channel;
        private final Condition changed = mutex.newCondition();
        private final List<Place> waiters = new ArrayList<>();
        private boolean asked;
        private boolean acknowledged;
        private long idleSince;

        private Topic(String channel) {
            this.channel = channel;
        }

        private void hint() {
            free("");
        }

        /**
         * All are to ask again.
         *
         * @param line the clients that wait, in order, so that they ask in this order: the first may have given up or died
         */
        private void free(String line) {
            int before = Math.max(0, line.indexOf(self) < 0 ? line.length() : line.indexOf(self)) / (self.length() + 1);
            long now = System.nanoTime();
            long from = before == 0 ? now : now + GIVE_WAY + before * EACH;
            for (Place each : waiters) {
                each.askFrom = each.called && each.askFrom - from < 0 ? each.askFrom : from;
                each.called = true;
            }
            changed.signalAll();
        }
    }

    /** One who waits. */
    static final class Place {
        private final Topic topic;
        private final String owner;

        /** The number of his last question. */
        private long question;

        /** That of the lock which he was given since; 0 for none. */
        private long token;

        /** Whether he is to ask again, and from when on, by {@link System#nanoTime}. */
        private boolean called;

        private long askFrom;

        private Place(Topic topic, String owner) {
            this.topic = topic;
            this.owner = owner;
        }
    }

    /** Joins the waiters of a channel. To be left. */
    Place join(String channel, String owner) {
        mutex.lock();
        try {
            return joined(topics.computeIfAbsent(channel, Topic::new), owner);
        } finally {
            mutex.unlock();
        }
    }

    /** The same if messages come already; else null. */
    @Nullable
    Place joinIfHeard(String channel, String owner) {
        mutex.lock();
        try {
            Topic topic = topics.get(channel);
            return topic == null || !topic.acknowledged ? null : joined(topic, owner);
        } finally {
            mutex.unlock();
        }
    }

    private Place joined(Topic topic, String owner) {
        Place place = new Place(topic, owner);
        topic.waiters.add(place);
        places.put(owner, place);
        return place;
    }

    void leave(Place place) {
        mutex.lock();
        try {
            Topic topic = place.topic;
            places.remove(place.owner, place);
            topic.waiters.remove(place);
            if (topic.waiters.isEmpty()) {
                topic.idleSince = System.nanoTime();
                if (!topic.asked) {
                    topics.remove(topic.channel, topic);
                }
            }
            left.signalAll();
        } finally {
            mutex.unlock();
        }
    }

    /** Whether this client is told of what is published there. */
    boolean hears(String channel) {
        mutex.lock();
        try {
            Topic topic = topics.get(channel);
            return topic != null && topic.acknowledged;
        } finally {
            mutex.unlock();
        }
    }

    boolean isHeard(Place place) {
        mutex.lock();
        try {
            return place.topic.acknowledged;
        } finally {
            mutex.unlock();
        }
    }

    /** Until messages come. False if there is no connection for them, or no time. */
    boolean awaitHeard(Place place, Deadline wait) throws InterruptedException {
        Topic topic = place.topic;
        start();
        send();
        mutex.lock();
        try {
            long before = failures;
            while (!topic.acknowledged && !closed && failures == before && wait.left() > 0) {
                wait.awaitSignal(topic.changed, Long.MAX_VALUE);
            }
            return topic.acknowledged;
        } finally {
            mutex.unlock();
        }
    }

    /**
     * Before each question of who waits: what he was told until now is over.
     *
     * @return how he is called in line, {@code client:question}; null if he would not be told of anything
     */
    @Nullable
    String asks(Place place) {
        mutex.lock();
        try {
            place.question = ++questions;
            place.token = 0;
            place.called = false;
            return place.topic.acknowledged ? self + ":" + place.question : null;
        } finally {
            mutex.unlock();
        }
    }

    /**
     * Until he was given the lock, or is to ask again, or the time is over.
     *
     * @return the token of what he was given since his last question; or 0
     */
    long await(Place place, Deadline wait, long nanos) throws InterruptedException {
        mutex.lock();
        try {
            long poll = places.size() > 1 ? 2 * pollInterval : pollInterval;
            poll += ThreadLocalRandom.current().nextLong(poll / 5);
            long end = System.nanoTime() + Math.min(Math.min(nanos, poll), wait.left());
            while (place.token == 0 && !closed) {
                long now = System.nanoTime();
                long until = place.called && place.askFrom - end < 0 ? place.askFrom : end;
                if (until - now <= 0) {
                    break;
                }
                wait.awaitSignal(place.topic.changed, until - now);
            }
            return place.token;
        } finally {
            mutex.unlock();
        }
    }

    boolean isClosed() {
        mutex.lock();
        try {
            return closed;
        } finally {
            mutex.unlock();
        }
    }

    /** All waits end. Gives them so long to leave their lines. */
    void close(Duration grace) {
        Session current;
        try (Deadline wait = Deadline.uninterruptible(grace)) {
            mutex.lock();
            try {
                closed = true;
                current = session;
                topics.values().forEach(Topic::hint);
                while (!places.isEmpty() && wait.left() > 0) {
                    wait.awaitSignal(left, Long.MAX_VALUE);
                }
            } finally {
                mutex.unlock();
            }
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
        if (current != null) {
            current.link.kill();
        }
    }

    // ---- The connection ------------------------------------------------------------------------------------------

    private final class Session extends JedisPubSub {
        private final Link link;
        private volatile boolean open;
        private int unanswered;
        private long heard = System.nanoTime();

        Session(Link link) {
            this.link = link;
        }

        /** Under the mutex. From now on the server has to answer in time. */
        private void asks() {
            if (unanswered++ == 0) {
                link.arm(System.nanoTime() + callTimeout);
            }
        }

        /** Under the mutex. */
        private void answered() {
            heard = System.nanoTime();
            if (unanswered > 0 && --unanswered == 0) {
                link.disarm();
            }
        }

        @Override
        public void onSubscribe(String channel, int count) {
            // Jedis reconnects if the link was killed before the first SUBSCRIBE.
            link.requireOpen();
            boolean first = !open;
            open = true;
            mutex.lock();
            try {
                answered();
                Topic topic = topics.get(channel);
                if (topic != null && topic.asked && !topic.acknowledged && session == this) {
                    topic.acknowledged = true;
                    topic.hint();
                }
            } finally {
                mutex.unlock();
            }
            if (first) {
                // Who came meanwhile could not send.
                send();
            }
        }

        @Override
        public void onUnsubscribe(String channel, int count) {
            mutex.lock();
            try {
                answered();
            } finally {
                mutex.unlock();
            }
        }

        @Override
        public void onMessage(String channel, String message) {
            mutex.lock();
            try {
                heard = System.nanoTime();
                Topic topic = topics.get(channel);
                if (topic != null) {
                    topic.free(message);
                } else if (channel.equals(own)) {
                    given(message);
                }
            } finally {
                mutex.unlock();
            }
        }
    }

    /** By a release: {@code question token owner}. Who has asked again since learns from the answer what he has. */
    private void given(String message) {
        int first = message.indexOf(' ');
        int second = message.indexOf(' ', first + 1);
        Place place = places.get(message.substring(second + 1));
        if (place == null || !message.startsWith(place.question + " ")) {
            return;
        }
        try {
            place.token = Long.parseLong(message, first + 1, second, 10);
            place.topic.changed.signalAll();
        } catch (NumberFormatException e) {
            LOG.log(Level.DEBUG, "ignoring a message that is not a release notification", e);
        }
    }

    private void start() {
        mutex.lock();
        try {
            if (running || closed) {
                return;
            }
            running = true;
        } finally {
            mutex.unlock();
        }
        Threads.factory("mortise-redis-subscribe")
                .newThread(() -> {
                    boolean ended = false;
                    try {
                        run();
                        ended = true;
                    } finally {
                        if (!ended) {
                            stopped();
                        }
                    }
                })
                .start();
    }

    /** By an error: the next waiter tries anew, and those that there are come back. */
    private void stopped() {
        mutex.lock();
        try {
            running = false;
            failures++;
            topics.values().forEach(Topic::hint);
        } finally {
            mutex.unlock();
        }
    }

    /** Keeps a connection as long as there are topics. */
    private void run() {
        Backoff backoff = new Backoff(FIRST_PAUSE, LONGEST_PAUSE);
        while (true) {
            boolean worked = false;
            try {
                worked = subscribe();
            } catch (RuntimeException | StoreFailure | InterruptedException e) {
                boolean refused = e instanceof JedisDataException && !told;
                told |= refused;
                LOG.log(
                        refused ? Level.WARNING : Level.DEBUG,
                        "waiters cannot be notified of releases (" + e.getMessage()
                                + "); they poll instead. The required permissions are listed in docs/stores/redis.md",
                        e);
            }
            mutex.lock();
            try {
                topics.values().removeIf(topic -> topic.waiters.isEmpty());
                if (topics.isEmpty() || closed) {
                    running = false;
                    return;
                }
            } finally {
                mutex.unlock();
            }
            if (worked) {
                backoff.reset();
            } else {
                long pause = backoff.next();
                LockSupport.parkNanos(
                        this, pause / 2 + ThreadLocalRandom.current().nextLong(pause / 2));
            }
        }
    }

    /** Returns when nobody is left who wants hints; true if there was a connection. */
    private boolean subscribe() throws StoreFailure, InterruptedException {
        Session made = null;
        boolean worked = false;
        try {
            Link link;
            try (Deadline wait = Deadline.uninterruptible(Duration.ofNanos(callTimeout))) {
                link = servers.borrowAny(wait);
            }
            made = new Session(link);
            String[] channels;
            mutex.lock();
            try {
                topics.values().removeIf(topic -> topic.waiters.isEmpty());
                if (closed || topics.isEmpty()) {
                    worked = true;
                    return true;
                }
                session = made;
                List<String> all = new ArrayList<>(List.of(own));
                made.asks();
                for (Topic topic : topics.values()) {
                    topic.asked = true;
                    all.add(topic.channel);
                    made.asks();
                }
                channels = all.toArray(String[]::new);
            } finally {
                mutex.unlock();
            }
            made.proceed(link.connection(), channels);
            worked = true;
            return true;
        } catch (JedisException e) {
            if (made != null && made.open) {
                LOG.log(Level.DEBUG, "the connection for release notifications broke", e);
                worked = true;
                return true;
            }
            throw e;
        } finally {
            mutex.lock();
            try {
                session = null;
                if (!worked) {
                    failures++;
                }
                for (Topic topic : topics.values()) {
                    topic.asked = false;
                    topic.acknowledged = false;
                    topic.hint();
                }
            } finally {
                mutex.unlock();
            }
            if (made != null) {
                made.link.kill();
                servers.giveBack(made.link);
            }
        }
    }

    /** Subscribes what is not, and unsubscribes what nobody wanted for some time. */
    private void send() {
        sending.lock();
        try {
            List<String> come = new ArrayList<>();
            List<String> go = new ArrayList<>();
            Session current;
            mutex.lock();
            try {
                current = session;
                if (current == null || !current.open) {
                    return;
                }
                long now = System.nanoTime();
                for (Topic topic : List.copyOf(topics.values())) {
                    if (!topic.asked) {
                        topic.asked = true;
                        come.add(topic.channel);
                        current.asks();
                    } else if (topic.waiters.isEmpty() && topic.acknowledged && now - topic.idleSince > LINGER) {
                        topics.remove(topic.channel);
                        go.add(topic.channel);
                        current.asks();
                    }
                }
                if (topics.isEmpty() && !go.isEmpty()) {
                    // The connection ends with its last channel.
                    go.add(own);
                    current.asks();
                }
            } finally {
                mutex.unlock();
            }
            if (!come.isEmpty()) {
                current.link.write(() -> current.subscribe(come.toArray(String[]::new)));
            }
            if (!go.isEmpty()) {
                current.link.write(() -> current.unsubscribe(go.toArray(String[]::new)));
            }
        } catch (JedisException e) {
            // Its reader notices as well, and wakes all.
            LOG.log(Level.DEBUG, "subscribe", e);
        } finally {
            sending.unlock();
        }
    }

    /** Starts the periodic work that is due, in the background. Does not block. */
    void maintain() {
        Runnable due = chore(System.nanoTime());
        if (due == null) {
            return;
        }
        try {
            var unused = servers.background().start(() -> {
                due.run();
                return true;
            });
        } catch (StoreFailure e) {
            LOG.log(Level.DEBUG, "maintenance after close", e);
        }
    }

    private @Nullable Runnable chore(long now) {
        mutex.lock();
        try {
            Session current = session;
            if (current == null || !current.open) {
                return null;
            }
            if (topics.values().stream()
                    .anyMatch(t -> t.waiters.isEmpty() && t.acknowledged && now - t.idleSince > LINGER)) {
                return this::send;
            }
            if (current.unanswered == 0 && now - current.heard > SILENCE) {
                // To subscribe what is subscribed changes nothing, and is acknowledged.
                for (Topic topic : topics.values()) {
                    if (topic.acknowledged && !topic.waiters.isEmpty()) {
                        current.asks();
                        return () -> askForLife(current, topic.channel);
                    }
                }
            }
            return null;
        } finally {
            mutex.unlock();
        }
    }

    private void askForLife(Session current, String channel) {
        sending.lock();
        try {
            current.link.write(() -> current.subscribe(channel));
        } catch (JedisException e) {
            LOG.log(Level.DEBUG, "subscribe again", e);
        } finally {
            sending.unlock();
        }
    }
}
