package dev.mortise.examples.spring;

import dev.mortise.lock.spring.Locked;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;

/** A read followed by a write, which would lose updates without the lock. */
@Service
public class Deposits {
    private final AccountRepository accounts;

    Deposits(AccountRepository accounts) {
        this.accounts = accounts;
    }

    @Locked(name = "account", key = "#id", fenced = true)
    @Transactional
    public long deposit(String id, long amount) {
        Account account = accounts.findById(id).orElseThrow();
        account.add(amount);
        return account.getBalance();
    }
}
