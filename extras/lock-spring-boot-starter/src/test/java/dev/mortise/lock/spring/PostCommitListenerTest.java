package dev.mortise.lock.spring;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.jdbc.PostgresServer;
import dev.mortise.lock.spring.jpa.Article.Reply;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.hibernate.engine.spi.SessionFactoryImplementor;
import org.hibernate.event.service.spi.EventListenerRegistry;
import org.hibernate.event.spi.EventType;
import org.hibernate.event.spi.PostCommitInsertEventListener;
import org.hibernate.event.spi.PostInsertEvent;
import org.hibernate.persister.entity.EntityPersister;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;

/** Hibernate's own listeners run within its commit, and on PostgreSQL a call needs another one to compare a {@code @Lob}. */
@Thorough
class PostCommitListenerTest extends JpaApplications {
    private record AfterInsert(Consumer<Object> withId) implements PostCommitInsertEventListener {
        @Override
        public void onPostInsert(PostInsertEvent event) {
            withId.accept(event.getId());
        }

        @Override
        public void onPostInsertCommitFailed(PostInsertEvent event) {}

        @Override
        public boolean requiresPostCommitHandling(EntityPersister persister) {
            return true;
        }
    }

    @AutoClose
    private static final PostgresServer POSTGRES = new PostgresServer();

    @Test
    void theListenersCallsRunInTheOrderOfTheInserts() {
        startJpa("spring.datasource.url=" + POSTGRES.url() + "?user=test", "spring.jpa.hibernate.ddl-auto=create");
        List<Object> published = new ArrayList<>();
        factory.unwrap(SessionFactoryImplementor.class)
                .getServiceRegistry()
                .requireService(EventListenerRegistry.class)
                .appendListeners(
                        EventType.POST_COMMIT_INSERT,
                        new AfterInsert(id -> calls.withoutTransaction(() -> published.add(id))));

        transaction.executeWithoutResult(status -> {
            for (long id = 1; id <= 3; id++) {
                Reply reply = new Reply();
                reply.id = id;
                entities.persist(reply);
            }
        });

        assertThat(published).containsExactly(1L, 2L, 3L);
        assertThat(isHeld("bare")).isFalse();
    }
}
