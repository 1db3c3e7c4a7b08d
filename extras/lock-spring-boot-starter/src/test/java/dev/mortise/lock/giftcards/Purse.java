package dev.mortise.lock.giftcards;

import jakarta.persistence.CascadeType;
import jakarta.persistence.Entity;
import jakarta.persistence.Id;
import jakarta.persistence.ManyToOne;
import jakarta.persistence.OneToMany;
import java.util.ArrayList;
import java.util.List;

/** Has no version, so only a failed delete guards its gift cards. Outside the package that every test application scans. */
@Entity
public class Purse {
    @Id
    public long id;

    @OneToMany(mappedBy = "purse", cascade = CascadeType.ALL, orphanRemoval = true)
    public List<Card> cards = new ArrayList<>();

    @OneToMany(mappedBy = "purse")
    public List<Receipt> receipts = new ArrayList<>();

    @Entity(name = "Card")
    public static class Card {
        @Id
        public long id;

        @ManyToOne
        public Purse purse;
    }

    @Entity(name = "Receipt")
    public static class Receipt {
        @Id
        public long id;

        @ManyToOne
        public Purse purse;
    }
}
