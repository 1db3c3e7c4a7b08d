package dev.mortise.lock.json;

import dev.mortise.lock.spring.jpa.Invoice.Customer;
import jakarta.persistence.Embeddable;
import jakarta.persistence.Entity;
import jakarta.persistence.FetchType;
import jakarta.persistence.Id;
import jakarta.persistence.ManyToOne;
import java.util.HashSet;
import java.util.Set;
import org.hibernate.annotations.JdbcTypeCode;
import org.hibernate.type.SqlTypes;

/** Outside the package that every test application scans, because H2 cannot map a JSON embeddable. */
@Entity
public class Parcel {
    @Id
    public long id;

    public long scans;

    @JdbcTypeCode(SqlTypes.JSON)
    public Size size = new Size();

    @JdbcTypeCode(SqlTypes.JSON)
    public Postage postage = new Postage();

    @JdbcTypeCode(SqlTypes.JSON)
    public Set<Postage> surcharges = new HashSet<>();

    @ManyToOne(fetch = FetchType.LAZY)
    public Customer customer;

    /** Has no {@code equals}. */
    public static class Postage {
        public long cents;
    }

    @Embeddable
    public static class Size {
        public int weight = 1;
        public String unit = "kg";
    }
}
