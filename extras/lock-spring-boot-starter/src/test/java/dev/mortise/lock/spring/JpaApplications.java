package dev.mortise.lock.spring;

import static org.assertj.core.api.Assertions.assertThat;

import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import java.util.concurrent.CompletableFuture;
import org.springframework.mock.web.MockHttpServletRequest;
import org.springframework.orm.jpa.SharedEntityManagerCreator;
import org.springframework.orm.jpa.support.OpenEntityManagerInViewInterceptor;
import org.springframework.web.context.request.ServletWebRequest;
import org.springframework.web.context.request.WebRequest;

/** An application with {@link Calls} and the entities of the package {@code jpa}. */
abstract class JpaApplications extends Applications {
    Calls calls;
    EntityManagerFactory factory;
    EntityManager entities;

    void startJpa(String... properties) {
        calls = start(Calls.class, properties);
        factory = context.getBean(EntityManagerFactory.class);
        entities = SharedEntityManagerCreator.createSharedEntityManager(factory);
    }

    void inRequest(Runnable controller) {
        OpenEntityManagerInViewInterceptor view = new OpenEntityManagerInViewInterceptor();
        view.setEntityManagerFactory(factory);
        WebRequest request = new ServletWebRequest(new MockHttpServletRequest());
        view.preHandle(request);
        try {
            controller.run();
        } finally {
            view.afterCompletion(request, null);
        }
    }

    void elsewhere(String sql) {
        assertThat(CompletableFuture.supplyAsync(() -> jdbc.update(sql)).join()).isPositive();
    }
}
