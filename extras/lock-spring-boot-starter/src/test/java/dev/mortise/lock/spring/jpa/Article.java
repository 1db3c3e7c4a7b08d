package dev.mortise.lock.spring.jpa;

import jakarta.persistence.ElementCollection;
import jakarta.persistence.Embeddable;
import jakarta.persistence.Entity;
import jakarta.persistence.Id;
import jakarta.persistence.JoinColumn;
import jakarta.persistence.Lob;
import jakarta.persistence.OneToMany;
import java.util.ArrayList;
import java.util.List;

/** Has a large object in each kind of mapping. */
@Entity
public class Article {
    @Id
    public long id;

    public long views;

    @Lob
    public byte[] image = {1};

    public Summary summary = new Summary();

    @Lob
    @ElementCollection
    public List<String> drafts = new ArrayList<>(List.of("draft"));

    @OneToMany
    @JoinColumn(name = "article_id")
    public List<Reply> replies = new ArrayList<>();

    @Embeddable
    public static class Summary {
        @Lob
        public String teaser = "teaser";
    }

    @Entity(name = "Reply")
    public static class Reply {
        @Id
        public long id;

        public long likes;

        @Lob
        public String body = "first";
    }
}
