package dev.mortise.lock.spring;

import jakarta.persistence.EntityManager;
import jakarta.persistence.FlushModeType;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.hibernate.Session;
import org.hibernate.engine.spi.EntityKey;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.util.ClassUtils;

/**
 * Keeps a {@link Locked} method from working on entities that were read before its lock was taken. With open-in-view, one
 * persistence context serves a whole request, and returns them from its cache. Thread-safe.
 */
final class StaleEntities {
    private static final ClassLoader LOADER = StaleEntities.class.getClassLoader();
    private static final boolean HAS_JPA = ClassUtils.isPresent("jakarta.persistence.EntityManager", LOADER)
            && ClassUtils.isPresent("org.springframework.orm.jpa.EntityManagerHolder", LOADER);
    private static final boolean HAS_HIBERNATE = ClassUtils.isPresent("org.hibernate.Session", LOADER);
    /** Each costs two statements. */
    private static final int MOST_ENTITIES = 50;

    private final Set<LockedMethod> warned = ConcurrentHashMap.newKeySet();

    /** Reads the entities again where that loses nothing, and otherwise warns. */
    void refresh(LockedMethod method, Transactions.Snapshot before, boolean inOuterTransaction) {
        if (!HAS_JPA || before.resources().isEmpty()) {
            return;
        }
        for (Object resource : Transactions.Snapshot.bound()) {
            if (before.resources().contains(resource) && resource instanceof EntityManagerHolder holder) {
                Optional<String> obstacle = HAS_HIBERNATE
                        ? Hibernate.refresh(holder.getEntityManager(), inOuterTransaction)
                        : Optional.of("the JPA provider is not Hibernate");
                if (obstacle.isPresent() && warned.add(method)) {
                    System.getLogger("dev.mortise.lock.spring")
                            .log(
                                    Level.WARNING,
                                    method
                                            + " can get stale entities that were read before its lock, and lose updates. They are"
                                            + " not read again, because " + obstacle.get()
                                            + ". Set spring.jpa.open-in-view=false,"
                                            + " and call the method outside a transaction or before the first read");
                }
            }
        }
    }

    private static final class Hibernate {
        /** Refreshes instead of clearing, because the caller and its view may still use the entities. */
        static Optional<String> refresh(EntityManager entities, boolean inOuterTransaction) {
            if (!(entities.getDelegate() instanceof Session session)) {
                return Optional.of("the JPA provider is not Hibernate");
            }
            int count = session.getStatistics().getEntityCount();
            if (count == 0) {
                return Optional.empty();
            }
            if (inOuterTransaction) {
                return Optional.of("the caller's transaction may read from an old snapshot");
            }
            if (count > MOST_ENTITIES || session.isDirty()) {
                return Optional.of(
                        count > MOST_ENTITIES ? "there are more than " + MOST_ENTITIES : "some have unsaved changes");
            }
            // Deleted rows come first, because a refresh that cascades to one would mark the transaction for rollback.
            List<Object> existing = new ArrayList<>();
            for (Object each : List.copyOf(session.getStatistics().getEntityKeys())) {
                EntityKey key = (EntityKey) each;
                Object entity = session.getReference(key.getEntityName(), key.getIdentifier());
                long rows = entities.createQuery(
                                "select count(*) from " + key.getEntityName() + " e where id(e) = ?1", Long.class)
                        .setFlushMode(FlushModeType.COMMIT)
                        .setParameter(1, key.getIdentifier())
                        .getSingleResult();
                if (rows == 0) {
                    entities.detach(entity);
                } else {
                    existing.add(entity);
                }
            }
            existing.stream().filter(entities::contains).forEach(entities::refresh);
            return Optional.empty();
        }
    }
}
