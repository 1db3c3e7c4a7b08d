package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Ports;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.cli.console.Arguments;
import dev.mortise.lock.cli.console.Failure;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.Providers;
import dev.mortise.lock.tck.TckRun;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;

/** Each store's parsers, and the command line's, refuse a long input quickly and without repeating it. */
class LongInputProperties {
    /** Nothing listens here, so a URI that turns out to be valid fails as well. */
    private static final String HOST = "127.0.0.1:" + Ports.free();

    @Provide
    Arbitrary<String> texts() {
        return Arbitraries.of("x", "1", " ", ";", ":", "=", "&", "/", "-", "\\", ";a=", "%0A", "lease=1s&")
                .list()
                .ofMinSize(1)
                .ofMaxSize(2)
                .map(parts -> String.join("", parts))
                .map(part -> part.repeat(60_000 / part.length()) + "!");
    }

    /** Each place of each store's URI, with a star for the text. */
    @Provide
    Arbitrary<String> places() {
        return Arbitraries.of(Providers.find().loaded().stream()
                .filter(provider ->
                        provider.getClass().getName().matches(".*\\.(jdbc|redis|redlock|etcd|zookeeper|mongodb)\\..*"))
                .flatMap(provider -> provider.schemes().keySet().stream().flatMap(scheme -> {
                    String store = switch (scheme) {
                        case "jdbc:sqlite" -> scheme + ":/none/db";
                        case "jdbc:h2" -> scheme + ":tcp://" + HOST + "/db";
                        default -> scheme + "://" + HOST + (scheme.startsWith("jdbc:") ? "/db" : "");
                    };
                    return Stream.concat(
                            Stream.of(store + "/*", store + "/*@", store + "?*", store + "?*=1", store + "?lease=*"),
                            provider.options().stream().map(Option::name).map(name -> store + "?" + name + "=*"));
                }))
                .sorted()
                .toList());
    }

    @Property(tries = 600)
    @Thorough
    void uris(@ForAll("places") String place, @ForAll("texts") String text) {
        assertRefused(() -> LockClient.connect(place.replace("*", text), Map.of("call-timeout", "20ms"))
                .close());
    }

    @Example
    void everyStoreRefusesATrustFileOfDashes() throws IOException {
        Path file = Files.writeString(Files.createTempFile("mortise", ".pem"), "-".repeat(300_000));
        try {
            for (String uri : List.of("rediss://*", "etcds://*", "zookeeper://*?tls=true")) {
                assertThat(assertRefused(
                                () -> LockClient.connect(uri.replace("*", HOST), Map.of("trust", file.toString()))
                                        .close()))
                        .startsWith("option trust names a file");
            }
        } finally {
            Files.delete(file);
        }
    }

    @Property(tries = 30)
    void replayScripts(@ForAll("texts") String text) {
        assertRefused(() -> TckRun.of("jdbc:sqlite:none", Map.of()).replay(text));
        assertThatThrownBy(() -> TckRun.of("jdbc:sqlite:none", Map.of()).replay(text + text))
                .hasMessageContaining("the limit is 65536");
    }

    @Property(tries = 10)
    void arguments(@ForAll("texts") String text) {
        for (List<String> words : List.of(
                List.of("--" + text),
                List.of("run", "job", "-s", "jdbc:sqlite:/none/db", "-o", "lease=" + text, "--", "true"),
                List.of("tck", "jdbc:sqlite:/none/db", "--seed", text),
                List.of("tck", "jdbc:sqlite:/none/db", "--report", text))) {
            assertThat(usageError(words)).hasLineCount(1).hasSizeLessThan(2100);
        }
    }

    @Example
    void tooManyArguments() {
        assertThat(usageError(List.of("-q ".repeat(50_000).split(" ")))).contains("more than 2000 arguments");
    }

    private static String usageError(List<String> words) {
        PrintStream before = System.err;
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        System.setErr(new PrintStream(err, true, StandardCharsets.UTF_8));
        try {
            assertThat(Main.run(Arguments.of(words.toArray(String[]::new)))).isEqualTo(Failure.USAGE);
        } finally {
            System.setErr(before);
        }
        return err.toString(StandardCharsets.UTF_8);
    }

    private static String assertRefused(ThrowingCallable call) {
        Throwable error = assertTimeoutPreemptively(Duration.ofSeconds(20), () -> catchThrowable(call));
        assertThat(error).isInstanceOfAny(IllegalArgumentException.class, LockStoreException.class);
        assertThat(error.getMessage()).hasLineCount(1).hasSizeLessThan(3000);
        return String.valueOf(error.getMessage());
    }
}
