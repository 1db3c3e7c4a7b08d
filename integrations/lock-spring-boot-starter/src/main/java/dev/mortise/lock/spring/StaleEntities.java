package dev.mortise.lock.spring;

import jakarta.persistence.EntityManager;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.hibernate.engine.spi.EntityEntry;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.engine.spi.Status;
import org.springframework.dao.OptimisticLockingFailureException;
import org.springframework.orm.jpa.EntityManagerHolder;

/**
 * Brings the entities that were read before a lock up to date. With open-in-view, one persistence context serves a whole
 * request, and returns them from its cache. The caller still uses them, so whatever has not changed is left alone.
 */
final class StaleEntities {
    /** The values of {@code mortise.stale-entities}. */
    enum Mode {
        UNSET,
        REFRESH,
        FAIL,
        OFF
    }

    /** Every locked call reads them all. */
    private static final int MOST_ENTITIES = 500;

    /** A refresh can defeat a check by {@code @Version}, so it stays within the limit that applications rely on. */
    private static final int MOST_WITH_VERSIONS = 50;

    private StaleEntities() {}

    /** Returns false if the provider is not Hibernate. */
    static boolean refresh(LockedMethod method, EntityManagerHolder holder, Mode mode, boolean joins) {
        EntityManager manager = holder.getEntityManager();
        if (!(manager.getDelegate() instanceof SessionImplementor session)) {
            return false;
        }
        if (session.getPersistenceContext().getNumberOfManagedEntities() > MOST_ENTITIES) {
            StaleReads.warn(method, "there are more than " + MOST_ENTITIES);
            return true;
        }
        List<CachedEntity> all = new ArrayList<>();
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
        all.stream()
                .collect(Collectors.groupingBy(CachedEntity::persister))
                .values()
                .forEach(ofOneType -> EntityRows.read(method, session, ofOneType));
        List<CachedEntity> changed =
                all.stream().filter(CachedEntity::hasChanged).toList();
        if (changed.isEmpty()) {
            return true;
        }
        for (CachedEntity entity : changed) {
            if (mode == Mode.FAIL || entity.conflicts()) {
                throw new OptimisticLockingFailureException(method + ": " + entity + entity.changedProperties()
                        + " was read before the lock, and another holder or a bulk statement has changed it since; repeat the"
                        + " request, or read the entity inside the method");
            }
        }
        // Hibernate's refresh cascades, and discards unsaved changes.
        boolean mayReload = !joins && !unsaved && all.stream().noneMatch(CachedEntity::isDirty);
        List<CachedEntity> reloads = new ArrayList<>();
        for (CachedEntity entity : changed) {
            if (entity.isDeleted()) {
                entity.detach(holder);
            } else if (entity.hasNewVersion() && !(mayReload && all.size() <= MOST_WITH_VERSIONS)) {
                method.warnOnce(
                        "can read stale entities with @Version, whose update then fails. Set"
                                + " spring.jpa.open-in-view=false, and call the method outside a transaction or before the first read");
            } else {
                if (entity.hasNewVersion() && mode == Mode.UNSET) {
                    method.warnOnce(
                            "has refreshed an entity with @Version, so the version no longer guards what the caller"
                                    + " checked before the lock. Move that check into the method and set"
                                    + " mortise.stale-entities=refresh, or set it to fail");
                }
                if (mayReload && entity.prefersReload()) {
                    reloads.add(entity);
                } else {
                    entity.update();
                    if (entity.hasChangedCollection()) {
                        StaleReads.warn(
                                method,
                                joins
                                        ? "a collection has changed during the caller's transaction"
                                        : "a collection has changed, and some entities have unsaved changes");
                    }
                }
            }
        }
        reloads.forEach(CachedEntity::dropDetachedElements);
        reloads.forEach(CachedEntity::reload);
        all.forEach(entity -> entity.watchReplacedValues(holder));
        return true;
    }
}
