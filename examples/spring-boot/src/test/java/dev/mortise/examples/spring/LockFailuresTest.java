package dev.mortise.examples.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.mockito.Mockito.doAnswer;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LeaseLostException;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.VirtualTime;
import dev.mortise.lock.spring.LockBusyException;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.boot.test.context.TestConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.test.context.bean.override.mockito.MockitoBean;
import org.springframework.test.context.bean.override.mockito.MockitoSpyBean;
import org.springframework.test.util.AopTestUtils;

/** A held lock and a lost lease, without a server and without a real wait. */
@SpringBootTest(properties = "mortise.test-mode=true")
@MockitoBean(types = {Report.class, Leader.class}) // Only the test's own thread may use virtual time.
class LockFailuresTest {
    @TestConfiguration
    static class Locks {
        @Bean
        VirtualTime time() {
            return new VirtualTime();
        }

        @Bean
        InMemoryBackend store(VirtualTime time) {
            return new InMemoryBackend(time);
        }

        @Bean
        LockClient locks(InMemoryBackend store, VirtualTime time) {
            return LockClient.builder(store).time(time).build();
        }
    }

    @Autowired
    private VirtualTime time;

    @Autowired
    private InMemoryBackend store;

    @Autowired
    private AccountRepository accounts;

    @MockitoSpyBean
    private Deposits deposits;

    @Test
    void nothingIsDepositedWhileTheLockIsHeld() throws InterruptedException {
        String id = accounts.save(new Account()).getId();

        try (LockClient otherInstance = LockClient.builder(store).time(time).build();
                Lease held = otherInstance.lock("account:" + id).acquire()) {
            assertThatThrownBy(() -> deposits.deposit(id, 5)).isInstanceOf(LockBusyException.class);
        }

        assertThat(accounts.findById(id).orElseThrow().getBalance()).isZero();
    }

    @Test
    void aLostLeaseRollsTheDepositBack() {
        String id = accounts.save(new Account()).getId();
        Deposits insideTheLock = AopTestUtils.getUltimateTargetObject(deposits);
        doAnswer(call -> {
                    store.evict("account:" + id); // As a failover would.
                    time.advance(Duration.ofSeconds(11)); // The next renewal finds out.
                    return call.callRealMethod();
                })
                .when(insideTheLock)
                .deposit(id, 5);

        assertThatThrownBy(() -> deposits.deposit(id, 5)).isInstanceOf(LeaseLostException.class);

        assertThat(accounts.findById(id).orElseThrow().getBalance()).isZero();
    }
}
