package dev.mortise.lock.spring;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.RealTime;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.transaction.support.ResourceHolderSupport;
import org.springframework.transaction.support.TransactionOperations;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Uses processes, because a filtering class loader hides nothing from the starter's own classes. */
@RealTime
class OptionalLibrariesTest {
    private static final String REQUIRED = ".*classes|lock-|Hikari|slf4j|h2|micrometer-(commons|observation)"
            + "|spring-(boot-(autoconfigure-)?\\d|context|aop|expression|tx|beans|core|jcl)";

    @EnableAutoConfiguration
    public static class Application {
        @Locked(name = "work")
        public void work() {
            System.out.println("ran under the lock");
        }

        public static void main(String[] args) {
            try (ConfigurableApplicationContext context = SpringApplication.run(Application.class, args)) {
                TransactionSynchronizationManager.bindResource("session", new ResourceHolderSupport() {});
                context.getBeanProvider(TransactionOperations.class)
                        .getIfAvailable(TransactionOperations::withoutTransaction)
                        .executeWithoutResult(
                                status -> context.getBean(Application.class).work());
            }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "|spring-jdbc", "|spring-(jdbc|orm)|jakarta.persistence"})
    void anApplicationNeedsOnlyTheLibrariesThatItUses(String further) {
        run(further, List.of(Application.class.getName(), "--mortise.test-mode=true"));
    }

    /** Two threads that are the first to use these classes can deadlock. Without Actuator, Boot does not use them. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void micrometerIsInitializedBeforeAnyJobCanStart(boolean lazy, @TempDir Path folder) throws IOException {
        Path classes = folder.resolve("classes.log");
        run(
                "",
                List.of(
                        "-Xlog:class+init=info:file=" + classes,
                        Application.class.getName(),
                        "--mortise.test-mode=true",
                        "--spring.main.lazy-initialization=" + lazy));
        assertThat(Files.readAllLines(classes).stream()
                        .filter(line -> line.contains(" Initializing '"))
                        .map(line -> line.replaceAll(".* Initializing '[^']*/(\\w+)'.*", "$1"))
                        .filter(name -> name.matches("(Noop)?ObservationRegistry|ContextRefreshedEvent")))
                .as("the scheduler starts its jobs at the ContextRefreshedEvent")
                .containsExactly("ObservationRegistry", "NoopObservationRegistry", "ContextRefreshedEvent");
    }

    private static void run(String further, List<String> arguments) {
        ProcessBuilder java = ServerProcess.java(arguments);
        int classPath = java.command().indexOf("-cp") + 1;
        java.command()
                .set(
                        classPath,
                        Stream.of(java.command().get(classPath).split(File.pathSeparator, -1))
                                .filter(entry -> Path.of(entry)
                                        .getFileName()
                                        .toString()
                                        .matches("(" + REQUIRED + further + ").*"))
                                .collect(Collectors.joining(File.pathSeparator)));
        try (ServerProcess process = new ServerProcess()) {
            process.start(attempt -> java, () -> true);
            assertThat(process.await(() -> false)).isFalse();
            assertThat(process.log()).contains("ran under the lock").doesNotContain("Exception");
        }
    }
}
