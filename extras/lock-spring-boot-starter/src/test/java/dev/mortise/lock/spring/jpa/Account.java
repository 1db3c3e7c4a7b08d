package dev.mortise.lock.spring.jpa;

import jakarta.persistence.Entity;
import jakarta.persistence.Id;

@Entity
public class Account {
    @Id
    private String name;

    private long balance;

    public long balance() {
        return balance;
    }

    public void add(long amount) {
        balance += amount;
    }
}
