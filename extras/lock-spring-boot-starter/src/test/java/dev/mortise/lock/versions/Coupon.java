package dev.mortise.lock.versions;

import jakarta.persistence.Cacheable;
import jakarta.persistence.Column;
import jakarta.persistence.Entity;
import jakarta.persistence.Id;
import jakarta.persistence.Version;
import java.sql.Timestamp;
import org.hibernate.annotations.DynamicUpdate;
import org.hibernate.annotations.OptimisticLockType;
import org.hibernate.annotations.OptimisticLocking;

/** An entity for each kind of optimistic lock. Outside the package that every test application scans. */
@Entity(name = "VersionedCoupon")
@Cacheable
public class Coupon {
    @Id
    public long id;

    @Version
    public Long version;

    public boolean redeemed;

    /** Its columns take the place of a version. */
    @Entity(name = "UnversionedCoupon")
    @OptimisticLocking(type = OptimisticLockType.DIRTY)
    @DynamicUpdate
    public static class Unversioned {
        @Id
        public long id;

        public boolean redeemed;
    }

    /** Hibernate does not know that the column rounds its version. */
    @Entity(name = "StampedCoupon")
    public static class Stamped {
        @Id
        public long id;

        @Version
        @Column(columnDefinition = "timestamp(3)")
        public Timestamp version;
    }
}
