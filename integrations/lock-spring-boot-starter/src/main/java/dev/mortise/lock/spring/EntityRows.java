package dev.mortise.lock.spring;

import jakarta.persistence.EntityManager;
import jakarta.persistence.FlushModeType;
import java.math.BigDecimal;
import java.math.RoundingMode;
import java.sql.Blob;
import java.sql.Clob;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.hibernate.bytecode.enhance.spi.LazyPropertyInitializer;
import org.hibernate.collection.spi.PersistentCollection;
import org.hibernate.engine.spi.SessionFactoryImplementor;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.persister.collection.CollectionPersister;
import org.hibernate.persister.entity.EntityPersister;
import org.hibernate.type.BasicType;
import org.hibernate.type.CollectionType;
import org.hibernate.type.CompositeType;
import org.hibernate.type.EntityType;
import org.hibernate.type.Type;
import org.jspecify.annotations.Nullable;
import org.springframework.util.ObjectUtils;

/** Compares cached entities of one type with the database: one query, and one for each kind of collection that is loaded. */
final class EntityRows {
    private final SessionImplementor session;
    private final SessionFactoryImplementor factory;
    private final EntityPersister persister;
    private final List<CachedEntity> entities;

    private EntityRows(SessionImplementor session, List<CachedEntity> entities) {
        this.session = session;
        this.entities = entities;
        factory = session.getFactory();
        persister = entities.get(0).persister();
    }

    static void read(LockedMethod method, SessionImplementor session, List<CachedEntity> entities) {
        EntityRows rows = new EntityRows(session, entities);
        Type[] types = rows.persister.getPropertyTypes();
        List<Integer> columns = new ArrayList<>();
        for (int i = 0; i < types.length; i++) {
            int property = i;
            String name = rows.persister.getPropertyNames()[i];
            if (isSynthetic(name)) {
                continue;
            }
            if (types[i] instanceof CollectionType type) {
                rows.compareCollections(i, type);
            } else if (entities.stream()
                    .allMatch(entity -> isComparable(types[property], entity.loaded(property), session))) {
                columns.add(i);
            } else if (entities.stream().anyMatch(entity -> !isUnfetched(entity.loaded(property)))) {
                StaleReads.warn(
                        method, entities.get(0) + "." + name + " cannot be compared; a converted class needs equals");
            }
        }
        rows.compareColumns(columns);
    }

    /** Whether Hibernate has added this property itself. */
    static boolean isSynthetic(String name) {
        return name.startsWith("_") && (name.endsWith("Backref") || name.equals("_identifierMapper"));
    }

    private static boolean isUnfetched(@Nullable Object value) {
        return LazyPropertyInitializer.UNFETCHED_PROPERTY.equals(value);
    }

    /** A converted value whose class lacks {@code equals} differs even from its copy. */
    static boolean isComparable(Type type, @Nullable Object value, SessionImplementor session) {
        return !isUnfetched(value)
                && isSelectable(type)
                && type.isEqual(value, type.deepCopy(value, session.getFactory()), session.getFactory());
    }

    private static boolean isSelectable(Type type) {
        if (type.isAnyType() || type.isCollectionType()) {
            return false;
        }
        return type instanceof CompositeType parts
                ? Arrays.stream(parts.getSubtypes()).allMatch(EntityRows::isSelectable)
                : !Blob.class.isAssignableFrom(type.getReturnedClass())
                        && !Clob.class.isAssignableFrom(type.getReturnedClass());
    }

    private void compareColumns(List<Integer> columns) {
        Type[] types = persister.getPropertyTypes();
        StringBuilder select = new StringBuilder();
        StringBuilder joins = new StringBuilder();
        for (int i : columns) {
            String path = "e." + persister.getPropertyNames()[i];
            // Only the id is selected, so that a lazy association stays lazy.
            select.append(types[i].isEntityType() ? ", id(a" + i + ")" : ", " + path);
            joins.append(types[i].isEntityType() ? " left join " + path + " a" + i : "");
        }
        Map<Value, List<Object[]>> rows = query(select.toString(), joins.toString(), entities);
        for (CachedEntity entity : entities) {
            List<Object[]> row = rows.get(key(entity.id()));
            if (row == null) {
                // A filter or a restriction can hide a row. It counts as deleted if it has also changed.
                Object[] hidden = persister.getDatabaseSnapshot(entity.id(), session);
                if (hidden == null
                        || columns.stream()
                                .filter(i -> types[i] instanceof BasicType<?>
                                        && persister.getPropertyUpdateability()[i])
                                .anyMatch(i -> !isSame(types[i], entity.loaded(i), hidden[i]))) {
                    entity.foundDeleted();
                }
                continue;
            }
            for (int column = 0; column < columns.size(); column++) {
                int i = columns.get(column);
                Object value = row.get(0)[column + 1];
                Object loaded = entity.loaded(i);
                if (types[i] instanceof EntityType to && value != null) {
                    // A reference would be a proxy, where the application expects a loaded entity.
                    EntityPersister target =
                            factory.getMappingMetamodel().getEntityDescriptor(to.getAssociatedEntityName());
                    Object id = loaded == null ? null : session.getContextEntityIdentifier(loaded);
                    if (id == null || !target.getIdentifierType().isEqual(id, value, factory)) {
                        EntityManager manager = session;
                        entity.found(i, manager.find(target.getMappedClass(), value));
                    }
                } else if (!isSame(types[i], loaded, value)) {
                    entity.found(i, value);
                }
            }
        }
    }

    /** The column may have rounded a number that this session wrote. */
    private boolean isSame(Type type, @Nullable Object loaded, @Nullable Object stored) {
        return type.isEqual(loaded, stored, factory)
                || (loaded instanceof BigDecimal exact
                        && stored instanceof BigDecimal rounded
                        && exact.setScale(rounded.scale(), RoundingMode.HALF_UP).compareTo(rounded) == 0);
    }

    private void compareCollections(int property, CollectionType type) {
        List<CachedEntity> owners = entities.stream()
                .filter(entity ->
                        entity.loaded(property) instanceof PersistentCollection<?> loaded && loaded.wasInitialized())
                .toList();
        CollectionPersister role = factory.getMappingMetamodel().getCollectionDescriptor(type.getRole());
        Type element = type.getElementType(factory);
        if (owners.isEmpty() || !isSelectable(element)) {
            return;
        }
        boolean isMap = Map.class.isAssignableFrom(type.getReturnedClass());
        Map<Value, List<Object[]>> rows = query(
                isMap ? ", c, key(c)" : role.hasIndex() ? ", c, index(c)" : ", c",
                " join e." + persister.getPropertyNames()[property] + " c",
                owners);
        for (CachedEntity owner : owners) {
            PersistentCollection<?> collection =
                    (PersistentCollection<?>) Objects.requireNonNull(owner.loaded(property));
            List<Object[]> now = new ArrayList<>(rows.getOrDefault(key(owner.id()), List.of()));
            Object snapshot = collection.getStoredSnapshot();
            Object stored = snapshot != null ? snapshot : collection;
            boolean same;
            if (isMap && stored instanceof Map<?, ?> map) {
                same = map.size() == now.size()
                        && now.stream().allMatch(row -> element.isEqual(map.get(row[2]), row[1], factory));
            } else {
                List<Value> before = elements(stored).stream()
                        .filter(Objects::nonNull)
                        .map(each -> new Value(element, each))
                        .toList();
                if (role.hasIndex()) {
                    now.sort(Comparator.comparing(row -> ((Number) row[2]).longValue()));
                }
                List<Value> after =
                        now.stream().map(row -> new Value(element, row[1])).toList();
                same = role.hasIndex() ? before.equals(after) : counts(before).equals(counts(after));
            }
            if (!same) {
                owner.foundChangedCollection();
            }
        }
    }

    private static Collection<?> elements(Object snapshot) {
        return snapshot instanceof Map<?, ?> map
                ? map.values()
                : snapshot instanceof Collection<?> list ? list : Arrays.asList(ObjectUtils.toObjectArray(snapshot));
    }

    private static Map<Value, Long> counts(List<Value> values) {
        return values.stream().collect(Collectors.groupingBy(Function.identity(), Collectors.counting()));
    }

    /** Returns the rows by their first column, the entity's id. */
    private Map<Value, List<Object[]>> query(String select, String joins, List<CachedEntity> of) {
        String hql =
                "select id(e)" + select + ", 0 from " + persister.getEntityName() + " e" + joins + " where id(e) in ?1";
        Map<Value, List<Object[]>> rows = new HashMap<>();
        EntityManager manager = session;
        manager.createQuery(hql, Object[].class)
                .setFlushMode(FlushModeType.COMMIT)
                .setParameter(1, of.stream().map(CachedEntity::id).toList())
                .getResultList()
                .forEach(row -> rows.computeIfAbsent(key(row[0]), unused -> new ArrayList<>())
                        .add(row));
        return rows;
    }

    private Value key(Object id) {
        return new Value(persister.getIdentifierType(), id);
    }

    /** Has Hibernate's equality, because an entity or an embeddable need not have its own. */
    private final class Value {
        private final Type type;
        private final Object value;

        Value(Type type, Object value) {
            this.type = type;
            this.value = value;
        }

        @Override
        public boolean equals(@Nullable Object other) {
            return other instanceof Value that && type.isEqual(value, that.value, factory);
        }

        @Override
        public int hashCode() {
            return type.getHashCode(value, factory);
        }
    }
}
