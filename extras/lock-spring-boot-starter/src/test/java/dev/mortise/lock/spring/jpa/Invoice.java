package dev.mortise.lock.spring.jpa;

import jakarta.persistence.CascadeType;
import jakarta.persistence.Column;
import jakarta.persistence.ElementCollection;
import jakarta.persistence.Embeddable;
import jakarta.persistence.Entity;
import jakarta.persistence.FetchType;
import jakarta.persistence.GeneratedValue;
import jakarta.persistence.GenerationType;
import jakarta.persistence.Id;
import jakarta.persistence.ManyToOne;
import jakarta.persistence.OneToMany;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.hibernate.annotations.DynamicUpdate;
import org.hibernate.annotations.Immutable;
import org.hibernate.annotations.SQLRestriction;

/** Has the mappings that can differ from their rows without another holder. */
@Entity
@DynamicUpdate
public class Invoice {
    @Id
    public long id;

    public long paid;
    public Instant sent;
    public Delivery delivery = new Delivery();

    @ManyToOne(fetch = FetchType.LAZY)
    public Customer customer;

    @ManyToOne(fetch = FetchType.LAZY, cascade = CascadeType.ALL)
    public Customer guarantor;

    @OneToMany(mappedBy = "invoice", cascade = CascadeType.REFRESH)
    public List<Line> lines = new ArrayList<>();

    @ElementCollection
    public Set<Instant> reminders = new HashSet<>();

    @Embeddable
    public static class Delivery {
        public Instant due;

        @ManyToOne(fetch = FetchType.LAZY)
        public Customer recipient;
    }

    @Entity(name = "Customer")
    @SQLRestriction("deleted = false")
    public static class Customer {
        @Id
        public long id;

        public boolean deleted;
    }

    @Entity(name = "Line")
    public static class Line {
        @Id
        @GeneratedValue(strategy = GenerationType.IDENTITY)
        public Long id;

        public long price;

        @Column(columnDefinition = "char(9)")
        public String code;

        @Column(insertable = false, updatable = false)
        public Long tax;

        @ManyToOne(fetch = FetchType.LAZY)
        public Invoice invoice;

        @ElementCollection
        public List<String> remarks = new ArrayList<>(List.of("new"));
    }

    @Entity(name = "Rate")
    @Immutable
    public static class Rate {
        @Id
        public long id;

        public long percent;
    }
}
