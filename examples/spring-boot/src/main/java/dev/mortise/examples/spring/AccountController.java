package dev.mortise.examples.spring;

import dev.mortise.lock.LeaseLostException;
import dev.mortise.lock.jdbc.StaleTokenException;
import dev.mortise.lock.spring.LockBusyException;
import org.springframework.http.HttpStatus;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.ResponseStatus;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.server.ResponseStatusException;

@RestController
public class AccountController {
    private final AccountRepository accounts;
    private final Deposits deposits;

    AccountController(AccountRepository accounts, Deposits deposits) {
        this.accounts = accounts;
        this.deposits = deposits;
    }

    @PostMapping("/accounts")
    public String open() {
        return accounts.save(new Account()).getId();
    }

    @GetMapping("/accounts/{id}")
    public Account find(@PathVariable String id) {
        return accounts.findById(id).orElseThrow(() -> new ResponseStatusException(HttpStatus.NOT_FOUND));
    }

    /** Open-in-view caches the account that is read here, before the lock. Mortise reads it again under the lock. */
    @PostMapping("/accounts/{id}/deposits")
    public long deposit(@PathVariable String id, @RequestParam long amount) {
        return deposits.deposit(find(id).getId(), amount);
    }

    /** After each of these, the deposit has not been committed. */
    @ExceptionHandler({LockBusyException.class, StaleTokenException.class, LeaseLostException.class})
    @ResponseStatus(HttpStatus.CONFLICT)
    public String conflict() {
        return "nothing was deposited; try again\n";
    }
}
