package dev.mortise.lock.spring.jpa;

import jakarta.persistence.CascadeType;
import jakarta.persistence.Entity;
import jakarta.persistence.GeneratedValue;
import jakarta.persistence.Id;
import jakarta.persistence.JoinColumn;
import jakarta.persistence.OneToMany;
import java.util.ArrayList;
import java.util.List;

/** Cascades to the seats that are sold. */
@Entity
public class Course {
    @Id
    public long id;

    @OneToMany(cascade = CascadeType.ALL)
    @JoinColumn(name = "course_id")
    public List<Seat> seats = new ArrayList<>();

    @Entity(name = "Seat")
    public static class Seat {
        @Id
        @GeneratedValue
        public Long id;
    }
}
