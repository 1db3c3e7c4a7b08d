package dev.mortise.lock.spring;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.InMemoryBackend;
import dev.mortise.lock.LockClient;
import java.util.concurrent.Flow;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;

class WrongAnnotationTest {
    static class Private {
        @Locked(name = "a")
        private void work() {}
    }

    static class Final {
        @Locked(name = "a")
        public final void work() {}
    }

    static class Reactive {
        @Locked(name = "a")
        public Flow.Publisher<String> work() {
            return subscriber -> {};
        }
    }

    static class SkipsAResult {
        @Locked(name = "a", ifBusy = Locked.IfBusy.SKIP)
        public int work() {
            return 1;
        }
    }

    static class UnknownParameter {
        @Locked(name = "a", key = "#idd")
        public void work(int id) {}
    }

    static class NoParameter {
        @Locked(name = "a", key = "id")
        public void work(int id) {}
    }

    static class ExpressionInName {
        @Locked(name = "order-#{#id}")
        public void work(int id) {}
    }

    static class NoUnit {
        @Locked(name = "a", patience = "5")
        public void work() {}
    }

    static class WaitsForAnInterval {
        @Locked(name = "a", atMostEvery = "1h", patience = "5s")
        public void work() {}
    }

    static Stream<Arguments> mistakes() {
        return Stream.of(
                Arguments.of(Private.class, "remove that modifier"),
                Arguments.of(Final.class, "remove that modifier"),
                Arguments.of(Reactive.class, "return a CompletableFuture"),
                Arguments.of(SkipsAResult.class, "void or an Optional"),
                Arguments.of(UnknownParameter.class, "[#id, #p0, #a0]"),
                Arguments.of(NoParameter.class, "write #NAME"),
                Arguments.of(ExpressionInName.class, "put that part in key"),
                Arguments.of(NoUnit.class, "patience"),
                Arguments.of(WaitsForAnInterval.class, "remove patience"));
    }

    @ParameterizedTest
    @MethodSource("mistakes")
    void failsAtStartUpWithTheMethodAndTheRemedy(Class<?> bean, String remedy) {
        new ApplicationContextRunner()
                .withConfiguration(AutoConfigurations.of(MortiseAutoConfiguration.class))
                .withBean(
                        LockClient.class,
                        () -> LockClient.builder(new InMemoryBackend()).build())
                .withBean(bean)
                .run(context ->
                        assertThat(context).getFailure().hasMessageContainingAll(bean.getName() + ".work", remedy));
    }
}
