package dev.mortise.lock.spring.jpa;

import jakarta.persistence.CascadeType;
import jakarta.persistence.Entity;
import jakarta.persistence.GeneratedValue;
import jakarta.persistence.Id;
import jakarta.persistence.ManyToOne;
import jakarta.persistence.MapKey;
import jakarta.persistence.OneToMany;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Has lazy children in each kind of collection, and with each kind of id. */
@Entity
public class Cart {
    @Id
    public long id;

    public long total;

    @OneToMany(mappedBy = "cart", cascade = CascadeType.ALL)
    public List<Pick> items = new ArrayList<>();

    @OneToMany(mappedBy = "cart", cascade = CascadeType.ALL)
    public Set<Pick> itemSet = new HashSet<>();

    @OneToMany(mappedBy = "cart", cascade = CascadeType.ALL)
    @MapKey(name = "name")
    public Map<String, Pick> itemsByName = new HashMap<>();

    @OneToMany(mappedBy = "cart", cascade = CascadeType.ALL)
    public List<Gift> gifts = new ArrayList<>();

    @OneToMany(mappedBy = "cart", cascade = CascadeType.ALL)
    public List<Promotion> promotions = new ArrayList<>();

    @Entity(name = "Pick")
    public static class Pick {
        @Id
        @GeneratedValue
        public Long id;

        public String name = "new";

        @ManyToOne
        public Cart cart;
    }

    @Entity(name = "Gift")
    public static class Gift {
        @Id
        @GeneratedValue
        public long id;

        @ManyToOne
        public Cart cart;
    }

    @Entity(name = "Promotion")
    public static class Promotion {
        @Id
        public String code = "assigned";

        @ManyToOne
        public Cart cart;
    }
}
