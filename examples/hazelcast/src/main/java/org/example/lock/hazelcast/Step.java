package org.example.lock.hazelcast;

import com.hazelcast.config.EvictionPolicy;
import com.hazelcast.config.InMemoryFormat;
import com.hazelcast.config.MapConfig;
import com.hazelcast.core.HazelcastInstance;
import com.hazelcast.core.HazelcastInstanceAware;
import com.hazelcast.core.ReadOnly;
import com.hazelcast.map.EntryProcessor;
import com.hazelcast.query.Predicate;
import com.hazelcast.spi.properties.ClusterProperty;
import java.util.Map;

/**
 * One atomic step on the row of a name. The member that owns the row runs it on that partition's thread, and sends the
 * result to the backups. The backups do not repeat the step, because by their clocks an expired lease may still be
 * live, and their row would then differ.
 *
 * @param <R> the type of the result
 */
abstract class Step<R> implements EntryProcessor<String, Row, R> {
    private static final long serialVersionUID = 1;

    private transient Copy written;

    abstract R take(Map.Entry<String, Row> entry);

    @Override
    public final R process(Map.Entry<String, Row> entry) {
        written = null;
        return take(entry);
    }

    /** Returns null if the step wrote nothing, so that the backups do nothing. */
    @Override
    public final EntryProcessor<String, Row, R> getBackupProcessor() {
        @SuppressWarnings("unchecked") // The result of a backup processor is never read.
        EntryProcessor<String, Row, R> copy = (EntryProcessor<String, Row, R>) written;
        return copy;
    }

    static Row row(Map.Entry<String, Row> entry) {
        return entry.getValue() == null ? Row.NEW : entry.getValue();
    }

    final void write(Map.Entry<String, Row> entry, String owner, long token, long lease) {
        written = new Copy(owner, token, lease);
        written.process(entry);
    }

    /** Writes a step's result to a row, with a lease that starts when this runs. */
    private record Copy(String owner, long token, long lease) implements EntryProcessor<String, Row, Void> {
        @Override
        public Void process(Map.Entry<String, Row> entry) {
            entry.setValue(Row.from(owner, token, lease));
            return null;
        }
    }

    /** Acquires the lock if it is free, and returns the row, whose owner shows the outcome. */
    static final class Acquire extends Step<Row> {
        private static final long serialVersionUID = 1;
        private final String owner;
        private final long lease;

        Acquire(String owner, long lease) {
            this.owner = owner;
            this.lease = lease;
        }

        @Override
        Row take(Map.Entry<String, Row> entry) {
            Row row = row(entry);
            if (row.heldBy(owner)) {
                write(entry, owner, row.token(), lease);
            } else if (!row.live()) {
                write(entry, owner, row.token() + 1, lease);
            }
            return row(entry);
        }
    }

    /** Renews a grant, and returns whether it was live. */
    static final class Renew extends Step<Boolean> {
        private static final long serialVersionUID = 1;
        private final String owner;
        private final long token;
        private final long lease;

        Renew(String owner, long token, long lease) {
            this.owner = owner;
            this.token = token;
            this.lease = lease;
        }

        @Override
        Boolean take(Map.Entry<String, Row> entry) {
            Row row = row(entry);
            if (!row.heldBy(owner) || row.token() != token) {
                return false;
            }
            write(entry, owner, token, lease);
            return true;
        }
    }

    /** Releases the owner's claim, and returns whether it was live. */
    static final class Release extends Step<Boolean> {
        private static final long serialVersionUID = 1;
        private final String owner;

        Release(String owner) {
            this.owner = owner;
        }

        @Override
        Boolean take(Map.Entry<String, Row> entry) {
            Row row = row(entry);
            if (!row.heldBy(owner)) {
                return false;
            }
            write(entry, "", row.token(), 0);
            return true;
        }
    }

    /** Transfers a live claim to the heir, and returns its row; null if the claim has ended or has another owner. */
    static final class Adopt extends Step<Row> {
        private static final long serialVersionUID = 1;
        private final String owner;
        private final long token;
        private final String heir;
        private final long lease;

        Adopt(String owner, long token, String heir, long lease) {
            this.owner = owner;
            this.token = token;
            this.heir = heir;
            this.lease = lease;
        }

        @Override
        Row take(Map.Entry<String, Row> entry) {
            Row row = row(entry);
            if (row.heldBy(heir)) {
                write(entry, heir, row.token(), lease);
            } else if (row.heldBy(owner) && row.token() == token) {
                write(entry, heir, token + 1, lease);
            } else {
                return null;
            }
            return row(entry);
        }
    }

    /** Returns the row of a live claim, or null. */
    static final class Read extends Step<Row> implements ReadOnly {
        private static final long serialVersionUID = 1;

        @Override
        Row take(Map.Entry<String, Row> entry) {
            return row(entry).live() ? row(entry) : null;
        }
    }

    /** Returns what is wrong with the map's settings on the member, or an empty string. */
    static final class Check extends Step<String> implements ReadOnly, HazelcastInstanceAware {
        private static final long serialVersionUID = 1;
        private final String map;
        private static final String CONFIRMED = ClusterProperty.FAIL_ON_INDETERMINATE_OPERATION_STATE.getName();
        private transient HazelcastInstance member;

        Check(String map) {
            this.map = map;
        }

        @Override
        public void setHazelcastInstance(HazelcastInstance instance) {
            member = instance;
        }

        @Override
        String take(Map.Entry<String, Row> entry) {
            MapConfig config = member.getConfig().findMapConfig(map);
            if (config.getInMemoryFormat() != InMemoryFormat.OBJECT) {
                return "its in-memory-format is " + config.getInMemoryFormat() + ", and must be OBJECT: a row that is"
                        + " kept as bytes would start its lease anew at each look";
            }
            if (config.getBackupCount() < 1) {
                return "its backup-count is 0, and must be 1 at least: a member that ends would take locks along";
            }
            if (config.getEvictionConfig().getEvictionPolicy() != EvictionPolicy.NONE
                    || config.getTimeToLiveSeconds() > 0
                    || config.getMaxIdleSeconds() > 0) {
                return "it evicts entries (eviction, time-to-live-seconds or max-idle-seconds), and must not: a"
                        + " token would be given twice";
            }
            if (!"true".equals(member.getConfig().getProperty(CONFIRMED))) {
                return "the member's property " + CONFIRMED + " is not true: what the copies have not confirmed would be"
                        + " answered with yes";
            }
            return "";
        }
    }

    /** Selects the updates that release a lock. */
    record Freed() implements Predicate<String, Row> {
        @Override
        public boolean apply(Map.Entry<String, Row> entry) {
            return entry.getValue().owner().isEmpty();
        }
    }
}
