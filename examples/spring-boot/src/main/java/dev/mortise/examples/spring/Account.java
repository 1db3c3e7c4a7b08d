package dev.mortise.examples.spring;

import jakarta.persistence.Entity;
import jakarta.persistence.Id;
import java.util.UUID;

@Entity
public class Account {
    @Id
    private String id = UUID.randomUUID().toString();

    private long balance;

    public String getId() {
        return id;
    }

    public long getBalance() {
        return balance;
    }

    public void add(long amount) {
        balance = Math.addExact(balance, amount);
    }
}
