package dev.mortise.lock.mongodb;

import com.mongodb.client.ClientSession;
import com.mongodb.client.model.Filters;
import com.mongodb.client.model.UpdateOptions;
import com.mongodb.client.model.Updates;
import dev.mortise.lock.spi.StoreEvent;
import dev.mortise.lock.tck.Fault;
import java.io.IOException;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** The kit's store on three members. */
final class ReplicaSetStore extends MongoStore {
    private final ReplicaSet set;

    ReplicaSetStore(ReplicaSet set) {
        super(set.members, set.proxies);
        this.set = set;
    }

    @Override
    MongoServer primary() {
        return set.primary();
    }

    @Override
    public Optional<String> uri() {
        return Optional.of(set.uri());
    }

    /** An open transaction blocks the requests inside the server, after they have read its clock. */
    @Override
    public Optional<AutoCloseable> holdUp(String name) {
        MongoServer primary = primary();
        ClientSession session = primary.admin().startSession();
        primary.process.await(() -> {
            if (session.hasActiveTransaction()) {
                session.abortTransaction(); // The last attempt met a write conflict.
            }
            session.startTransaction();
            return locksIn(primary)
                    .updateOne(
                            session, Filters.eq(name), Updates.set("blocked", true), new UpdateOptions().upsert(true))
                    .wasAcknowledged();
        });
        return Optional.of(session);
    }

    @Override
    public Set<Fault> possible() {
        Set<Fault> faults = super.possible();
        faults.addAll(EnumSet.range(Fault.LEADER_KILLED, Fault.MINORITY_CUT_OFF));
        return faults;
    }

    @Override
    public AutoCloseable begin(Fault fault) {
        if (fault.event() != StoreEvent.FAILOVER && fault.event() != StoreEvent.MINORITY_LOSS) {
            return super.begin(fault);
        }
        MongoServer lost = fault.event() == StoreEvent.FAILOVER
                ? primary()
                : set.except(primary()).get(0);
        AutoCloseable end = switch (fault) {
            case LEADER_STOPPED -> pause(List.of(lost));
            case LEADER_KILLED, MINORITY_KILLED -> kill(List.of(lost));
            default -> partition(lost);
        };
        set.elect(set.except(lost));
        return end;
    }

    private AutoCloseable partition(MongoServer member) {
        set.partitioned = member.port();
        return () -> {
            set.partitioned = 0;
            primary();
        };
    }

    @Override
    public int restartableMembers() {
        return set.members.size();
    }

    @Override
    public void restartMember(int member) {
        set.members.get(member).process.stop("TERM");
        set.members.get(member).start();
        primary();
    }

    @Override
    public void close() throws IOException {
        set.close();
    }
}
