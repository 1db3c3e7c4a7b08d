package dev.mortise.lock.spring.internal.jpa;

import dev.mortise.lock.spring.internal.MortiseProperties.StaleMode;
import dev.mortise.lock.spring.internal.method.LockedMethod;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.stream.Collectors;
import org.hibernate.JDBCException;
import org.hibernate.engine.spi.EntityEntry;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.engine.spi.SharedSessionContractImplementor;
import org.hibernate.engine.spi.Status;
import org.hibernate.exception.SQLGrammarException;
import org.springframework.dao.OptimisticLockingFailureException;
import org.springframework.orm.jpa.EntityManagerHolder;

/**
 * Brings the entities that were read before a lock up to date. With open-in-view, one persistence context serves a whole
 * request, and returns them from its cache. The caller still uses them, so whatever has not changed is left alone.
 */
final class StaleEntities {
    /** Every locked call reads them all. */
    private static final int MOST_ENTITIES = 500;

    /** A refresh can defeat a check by {@code @Version}, so it stays within the limit that applications rely on. */
    private static final int MOST_WITH_VERSIONS = 50;

    private static final Map<Object, Boolean> HAS_TABLE = Collections.synchronizedMap(new WeakHashMap<>());

    private StaleEntities() {}

    static void refresh(LockedMethod method, EntityManagerHolder holder, StaleMode mode, boolean joins) {
        if (!(holder.getEntityManager().getDelegate() instanceof SessionImplementor session)) {
            StaleReads.warn(method, "the JPA provider is not Hibernate");
            return;
        }
        if (session.getPersistenceContext().getNumberOfManagedEntities() > MOST_ENTITIES) {
            StaleReads.warn(method, "there are more than " + MOST_ENTITIES);
            return;
        }
        List<CachedEntity> all = new ArrayList<>();
        boolean unsaved = collect(session, all);
        if (!all.isEmpty() && !session.doReturningWork(connection -> send(connection, "MySQL", "SELECT 1"))) {
            StaleReads.warn(method, "the connection takes no query, as while it streams a result");
            return;
        }
        List<CachedEntity> changed = compare(method, session, mode, all);
        if (changed.isEmpty()) {
            return;
        }
        refuseConflicts(method, mode, changed);
        boolean reachesLob = changed.stream().anyMatch(entity -> entity.hasUnreadableLob && entity.prefersReload());
        boolean mayReload = !joins && !unsaved && !reachesLob && all.stream().allMatch(CachedEntity::survivesReload);
        boolean mayReloadVersions = mayReload && all.size() <= MOST_WITH_VERSIONS;
        apply(method, holder, mode, changed, mayReload, mayReloadVersions);
        all.forEach(entity -> entity.watchReplacedValues(holder));
    }

    /** Adds the entities that have a row to {@code all}, and returns whether there are others. */
    private static boolean collect(SessionImplementor session, List<CachedEntity> all) {
        boolean unsaved = false;
        for (Map.Entry<Object, EntityEntry> each :
                session.getPersistenceContext().reentrantSafeEntityEntries()) {
            EntityEntry entry = each.getValue();
            if (entry.isExistsInDatabase()
                    && (entry.getStatus() == Status.MANAGED || entry.getStatus() == Status.READ_ONLY)) {
                all.add(new CachedEntity(session, each.getKey(), entry));
            } else {
                unsaved = true;
            }
        }
        return unsaved;
    }

    /** Returns the entities that differ from their rows. */
    private static List<CachedEntity> compare(
            LockedMethod method, SessionImplementor session, StaleMode mode, List<CachedEntity> all) {
        all.stream().collect(Collectors.groupingBy(each -> each.persister)).forEach((type, entities) -> {
            if (hasTable(session, entities.get(0))) {
                new EntityRows(session, type).compare(method, entities);
            } else {
                StaleReads.warn(method, type.getEntityName() + " cannot be read from a table");
            }
        });
        for (CachedEntity entity : all) {
            if (entity.ignoreOwnWrites(mode == StaleMode.FAIL)) {
                StaleReads.warn(method, "this transaction has written the row of " + entity + ", which differs");
            }
        }
        return all.stream().filter(CachedEntity::hasChanged).toList();
    }

    private static void refuseConflicts(LockedMethod method, StaleMode mode, List<CachedEntity> changed) {
        for (CachedEntity entity : changed) {
            boolean certain = !entity.mayHaveCallersState() || entity.hasNewVersion() || entity.changedCollection;
            if (certain && (mode == StaleMode.FAIL || entity.conflicts())) {
                throw new OptimisticLockingFailureException(method + ": " + entity.describeChange()
                        + " was read before the lock, and another holder or a bulk statement has changed it since; repeat the"
                        + " request, or read the entity inside the method");
            }
        }
    }

    private static void apply(
            LockedMethod method,
            EntityManagerHolder holder,
            StaleMode mode,
            List<CachedEntity> changed,
            boolean mayReload,
            boolean mayReloadVersions) {
        List<CachedEntity> reloads = new ArrayList<>();
        for (CachedEntity entity : changed) {
            if (entity.mayHaveCallersState()) {
                StaleReads.warn(method, "the read-only " + entity + " differs from its row, perhaps by your change");
                continue;
            } else if (entity.deleted) {
                entity.detach(holder);
            } else if (entity.hasNewVersion() && !mayReloadVersions) {
                StaleReads.warn(method, "a @Version has changed, so the update will fail");
                continue;
            } else if (mayReload && entity.prefersReload()) {
                reloads.add(entity);
            } else {
                entity.update();
                if (entity.changedCollection) {
                    StaleReads.warn(
                            method, "a collection has changed, and reading it could discard the caller's state");
                }
            }
            if (mode == StaleMode.UNSET && (mayReload || entity.deleted || !entity.newValues.isEmpty())) {
                method.warnOnce(
                        "has refreshed entities that were read before its lock. That replaces a filtered collection"
                                + " with the whole one, and a new @Version no longer guards earlier checks. Read them"
                                + " inside the method, or set mortise.stale-entities=refresh to accept this",
                        entity.describeChange());
            }
        }
        reloads.forEach(CachedEntity::dropDetachedElements);
        reloads.forEach(CachedEntity::reload);
    }

    /** A failed query would make the caller's transaction roll back, so another session tries each type first. */
    private static boolean hasTable(SessionImplementor session, CachedEntity sample) {
        if (!HAS_TABLE.containsKey(sample.persister)) {
            session.doWork(connection -> {
                send(connection, "PostgreSQL", "SAVEPOINT mortise_entity");
                try (var other = session.getFactory().openStatelessSession(connection)) {
                    sample.persister.getDatabaseSnapshot(
                            sample.entry.getId(), (SharedSessionContractImplementor) other);
                    HAS_TABLE.put(sample.persister, true);
                } catch (RuntimeException e) {
                    send(connection, "PostgreSQL", "ROLLBACK TO SAVEPOINT mortise_entity");
                    // Hibernate can fail on a row that it has found. Another error of the database proves nothing.
                    if (e instanceof SQLGrammarException || !(e instanceof JDBCException)) {
                        HAS_TABLE.put(sample.persister, !(e instanceof SQLGrammarException));
                    }
                }
            });
        }
        return HAS_TABLE.getOrDefault(sample.persister, true);
    }

    /** Sends the statement only to that database. Returns false if a query fails. */
    private static boolean send(Connection connection, String database, String sql) {
        try (Statement statement = connection.createStatement()) {
            return !connection.getMetaData().getDatabaseProductName().equals(database) || statement.execute(sql);
        } catch (SQLException e) {
            return false;
        }
    }
}
