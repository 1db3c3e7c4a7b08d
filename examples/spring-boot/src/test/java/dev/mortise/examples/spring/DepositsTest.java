package dev.mortise.examples.spring;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;

/** Needs no server: the accounts are in an embedded H2 database, and the locks are in memory. */
@SpringBootTest(properties = "mortise.test-mode=true")
class DepositsTest {
    @Autowired
    private AccountRepository accounts;

    @Autowired
    private Deposits deposits;

    @Test
    void concurrentDepositsAddUp() {
        String id = accounts.save(new Account()).getId();

        IntStream.range(0, 100).parallel().forEach(i -> deposits.deposit(id, 5));

        assertThat(accounts.findById(id).orElseThrow().getBalance()).isEqualTo(500);
    }
}
