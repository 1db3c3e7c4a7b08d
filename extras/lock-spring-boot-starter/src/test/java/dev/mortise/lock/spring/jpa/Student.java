package dev.mortise.lock.spring.jpa;

import jakarta.persistence.CascadeType;
import jakarta.persistence.Entity;
import jakarta.persistence.Id;
import jakarta.persistence.JoinColumn;
import jakarta.persistence.Lob;
import jakarta.persistence.OneToMany;
import jakarta.persistence.Version;
import java.util.ArrayList;
import java.util.List;

/** Cascades to lazy children that have a large object. */
@Entity
public class Student {
    @Id
    public long id;

    @Version
    public long version;

    public long credits;

    @OneToMany(cascade = CascadeType.ALL)
    @JoinColumn(name = "student_id")
    public List<Essay> essays = new ArrayList<>(List.of(new Essay()));

    @Entity(name = "Essay")
    public static class Essay {
        @Id
        public long id;

        @Lob
        public String body = "text";
    }
}
