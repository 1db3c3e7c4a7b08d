package dev.mortise.lock.spring;

import static dev.mortise.lock.spring.Calls.Lock.PLAIN;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.fail;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.giftcards.Purse;
import dev.mortise.lock.giftcards.Purse.Card;
import dev.mortise.lock.giftcards.Purse.Receipt;
import dev.mortise.lock.jdbc.PostgresServer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Phaser;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.boot.autoconfigure.AutoConfigurationPackage;
import org.springframework.context.annotation.Configuration;
import org.springframework.dao.OptimisticLockingFailureException;

/** The results of programs that rely on what they have loaded before the lock, as they can with plain Spring. */
@Thorough
class HibernateGuardsTest extends JpaApplications {
    private static final int CARDS = 10;
    private static final int RIVALS = 6;

    @Configuration(proxyBeanMethods = false)
    @AutoConfigurationPackage(basePackageClasses = Purse.class)
    static class WithCards {}

    @AutoClose
    private static final PostgresServer POSTGRES = new PostgresServer();

    @AutoClose("shutdownNow")
    private final ExecutorService threads = Executors.newFixedThreadPool(RIVALS);

    @BeforeEach
    void open() {
        startJpa(
                "spring.datasource.url=" + POSTGRES.url() + "?user=test",
                "spring.jpa.hibernate.ddl-auto=create",
                "spring.main.sources=" + WithCards.class.getName());
        jdbc.execute("DROP TABLE IF EXISTS payout; CREATE TABLE payout (card bigint)");
        jdbc.update("INSERT INTO purse (id) VALUES (0)");
        jdbc.update("INSERT INTO card (id, purse_id) SELECT generate_series(1, ?), 0", CARDS);
    }

    private Purse purse() {
        return entities.find(Purse.class, 0L);
    }

    private void inTransaction(Runnable work) {
        transaction.executeWithoutResult(status -> work.run());
    }

    private static void assertRefused(Runnable request) {
        assertThatThrownBy(request::run)
                .isInstanceOf(OptimisticLockingFailureException.class)
                .hasMessageContaining("spring.jpa.open-in-view=false");
    }

    @ParameterizedTest
    @CsvSource({"NONE, false", "NONE, true", "PLAIN, false", "PLAIN, true"})
    void eachGiftCardPaysOnce(Calls.Lock lock, boolean callerHasTransaction) {
        Consumer<Runnable> caller = callerHasTransaction ? this::inTransaction : this::inRequest;
        for (long id = 1; id <= CARDS; id++) {
            long card = id;
            Phaser loaded = new Phaser(RIVALS);
            Runnable request = () -> {
                try {
                    caller.accept(() -> redeem(lock, card, loaded));
                } catch (OptimisticLockingFailureException e) {
                    // Another request has redeemed it.
                }
            };
            Stream.generate(() -> CompletableFuture.runAsync(request, threads))
                    .limit(RIVALS)
                    .toList()
                    .forEach(CompletableFuture::join);
        }
        assertThat(jdbc.queryForList("SELECT card FROM payout", Long.class))
                .hasSize(CARDS)
                .doesNotHaveDuplicates();
        assertThat(number("SELECT count(*) FROM card")).isZero();
    }

    private void redeem(Calls.Lock lock, long id, Phaser loaded) {
        Purse purse = purse();
        Card card = purse.cards.stream().filter(each -> each.id == id).findAny().orElseThrow();
        loaded.arriveAndAwaitAdvance();
        lock.call(calls, "purse", () -> {
            purse.cards.remove(card);
            return jdbc.update("INSERT INTO payout VALUES (?)", id);
        });
    }

    /** A list that was read again would have the database's order. */
    @Test
    void aListFromAnOrderedQueryIsRefusedAndNotReordered() {
        assertRefused(() -> inTransaction(() -> {
            entities.createQuery("select w from Purse w join fetch w.cards v order by v.id desc")
                    .getResultList();
            elsewhere("UPDATE card SET purse_id = NULL WHERE id = 5");
            PLAIN.call(
                    calls,
                    "purse",
                    () -> fail(
                            "the method ran with card %d first", purse().cards.get(0).id));
        }));
    }

    private void expire(Card card) {
        calls.withoutTransaction(() -> elsewhere("DELETE FROM card WHERE id = " + card.id));
    }

    /** A shorter list would move the next child to an index that the loop has passed. */
    @Test
    void aLoopOverALoadedListIsRefusedAndSkipsNoChild() {
        transaction.setReadOnly(true);
        assertRefused(() -> inTransaction(() -> {
            for (int i = 0; i < purse().cards.size(); i++) {
                expire(purse().cards.get(i));
            }
        }));
        inTransaction(() ->
                entities.createQuery("from Card", Card.class).getResultList().forEach(this::expire));
        assertThat(number("SELECT count(*) FROM card")).isZero();
    }

    /** A new parent's list is replaced only once, and a read-only transaction's is not reloaded. */
    @Test
    void aQueryInTheMethodFindsEachChildThatARivalHasAdded() {
        List<Integer> counts = new ArrayList<>();
        inRequest(() -> {
            Purse made = new Purse();
            made.id = 1;
            inTransaction(() -> entities.persist(made));
            transaction.setReadOnly(true);
            inTransaction(() -> {
                for (int id = 1; id <= 2; id++) {
                    elsewhere("INSERT INTO receipt (id, purse_id) VALUES (" + id + ", 1)");
                    calls.withoutTransaction(
                            () -> counts.add(entities.createQuery("from Receipt where purse.id = 1", Receipt.class)
                                    .getResultList()
                                    .size()));
                }
            });
        });
        assertThat(counts).containsExactly(1, 2);
    }
}
