package dev.mortise.lock.spring.jpa;

import jakarta.persistence.AttributeConverter;
import jakarta.persistence.Column;
import jakarta.persistence.Convert;
import jakarta.persistence.ElementCollection;
import jakarta.persistence.Embeddable;
import jakarta.persistence.Entity;
import jakarta.persistence.FetchType;
import jakarta.persistence.Id;
import jakarta.persistence.JoinColumn;
import jakarta.persistence.ManyToOne;
import java.sql.Blob;
import java.sql.Clob;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.hibernate.annotations.Any;
import org.hibernate.annotations.AnyDiscriminatorValue;
import org.hibernate.annotations.AnyKeyJavaClass;

/** Has each kind of property that one item of a query and {@code equals} cannot compare. */
@Entity
public class Vault {
    @Id
    public long id;

    public String label;
    public Purse purse = new Purse();
    public Ledger ledger = new Ledger(0, null);
    public Scan scan;
    public Blob image;

    @Convert(converter = Salted.class)
    public Secret secret = new Secret();

    @Any(fetch = FetchType.LAZY)
    @AnyKeyJavaClass(Long.class)
    @AnyDiscriminatorValue(discriminator = "rate", entity = Invoice.Rate.class)
    @AnyDiscriminatorValue(discriminator = "wallet", entity = Basket.Wallet.class)
    @Column(name = "subject_kind")
    @JoinColumn(name = "subject_id")
    public Object subject;

    @Embeddable
    public static class Purse {
        public long coins;

        @ManyToOne(fetch = FetchType.LAZY)
        public Account holder;

        @ElementCollection
        public List<String> receipts = new ArrayList<>();
    }

    @Embeddable
    public record Ledger(long booked, Clob notes) {}

    @Embeddable
    public static class Scan {
        public Integer pages;
        public Blob original;
    }

    /** Lacks {@code equals}. */
    public static class Secret {
        public final List<Long> amounts = new ArrayList<>(List.of(0L));
    }

    /** Gives another text at each conversion, as encryption does. */
    public static class Salted implements AttributeConverter<Secret, String> {
        @Override
        public String convertToDatabaseColumn(Secret secret) {
            return UUID.randomUUID() + ":" + secret.amounts.get(0);
        }

        @Override
        public Secret convertToEntityAttribute(String text) {
            Secret secret = new Secret();
            secret.amounts.set(0, Long.valueOf(text.substring(text.indexOf(':') + 1)));
            return secret;
        }
    }
}
