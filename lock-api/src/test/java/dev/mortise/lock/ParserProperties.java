package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;

import dev.mortise.lock.internal.Inputs;
import dev.mortise.lock.internal.NameEncoding;
import dev.mortise.lock.internal.UriText;
import dev.mortise.lock.internal.config.StoreAddress;
import dev.mortise.lock.internal.config.TextFile;
import dev.mortise.lock.internal.config.TlsOptions;
import dev.mortise.lock.internal.engine.Ticket;
import dev.mortise.lock.internal.recipe.ReservationId;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.Providers;
import dev.mortise.lock.spi.StoreUri;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.LongRange;
import net.jqwik.api.constraints.StringLength;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;

/** Each parser reads what was written, and reads or refuses anything else quickly and in one line. */
class ParserProperties {
    private static final Providers PROVIDERS = Providers.find();
    private static final Option<Duration> DURATION = Option.duration("lease", "1s", "");

    /** Long repetitions of a short text are what makes a pattern backtrack. */
    @Provide
    Arbitrary<String> texts() {
        return repeated(60_000, "x", "1", " ", "\n", ";", ":", "=", "&", "/", ",", "@", "%", "\\", ";a=", "password");
    }

    @Provide
    Arbitrary<String> files() {
        return repeated(
                1 << 20,
                "-",
                "A",
                "\n",
                "-BEGIN ",
                "-----END",
                "-----BEGIN CERTIFICATE-----",
                "-----BEGIN PRIVATE KEY-----",
                "0\u0080");
    }

    private static Arbitrary<String> repeated(int length, String... parts) {
        if (!TestLevel.THOROUGH.isIncluded()) {
            // jqwik tries each of so few values once.
            return Arbitraries.of(parts).map(part -> part.repeat(length / part.length()));
        }
        Arbitrary<String> some =
                Arbitraries.of(parts).list().ofMinSize(1).ofMaxSize(2).map(all -> String.join("", all));
        return some.flatMap(start -> some.map(part -> start + part.repeat(length / part.length()) + start));
    }

    @Property(tries = 150)
    void uris(@ForAll("texts") String text) {
        for (String start : List.of("", "redis://", "redis://h/", "redis://h?", "postgres://u:", "jdbc:h2:tcp://h/")) {
            assertReadOrRefused(() -> assertThat(new StoreAddress(start + text, Map.of(), PROVIDERS)
                            .parsed()
                            .toString())
                    .hasLineCount(1)
                    .hasSizeLessThanOrEqualTo(512));
            assertReadOrRefused(() -> UriText.of(start + text).withoutSecrets());
        }
    }

    @Property(tries = 150)
    void valuesAndIds(@ForAll("texts") String text) {
        assertReadOrRefused(() -> DURATION.parse(text));
        assertReadOrRefused(() -> DURATION.parse("PT" + text));
        assertReadOrRefused(() -> Option.number("n", 0, 0, 9, "").parse(text));
        assertReadOrRefused(() -> Option.flag("f", true, "").parse(text));
        assertReadOrRefused(() -> StoreUri.parse("redis://h", Map.of(text, text)));
        assertReadOrRefused(() -> Claim.requireName(text));
        assertReadOrRefused(() -> NameEncoding.decode(text));
        assertReadOrRefused(() -> Ticket.parse("m1." + text.substring(0, 800)));
        assertReadOrRefused(() -> ReservationId.parse("r1." + text.substring(0, 20_000)));
    }

    @Property(tries = 60)
    void pemAndPasswordFiles(@ForAll("files") String text) throws IOException {
        Path file = Files.createTempFile("mortise", ".pem");
        try {
            Files.writeString(file, text, StandardCharsets.ISO_8859_1);
            assertReadOrRefused(() -> TlsOptions.trustStore(file.toString()));
            assertReadOrRefused(() -> TextFile.readSecret("password-file", file.toString()));
        } finally {
            Files.delete(file);
        }
    }

    @Example
    void dashesAndNestedSequencesAreNoCertificates() throws IOException {
        pemAndPasswordFiles("-".repeat(4 << 20));
        pemAndPasswordFiles("0\u0080".repeat(2 << 20));
    }

    @Property(tries = 200)
    void whatWasWrittenIsReadBack(
            @ForAll @StringLength(min = 1, max = 128) String name, @ForAll @LongRange(min = 1) long number) {
        Ticket ticket = new Ticket(name, "o".repeat(Claim.LONGEST_OWNER), number, Duration.ofMillis(number));
        assertThat(Ticket.parse(ticket.toString())).isEqualTo(ticket);
        ReservationId id = ReservationId.create(List.of(name));
        assertThat(ReservationId.parse(id.text())).isEqualTo(id);
        assertThat(NameEncoding.decode(NameEncoding.encode(name, "/"))).contains(name);
        assertThat(DURATION.parse(number / 1000 + "s " + number % 1000 + "ms")).isEqualTo(ticket.lease());
    }

    @Property(tries = 20)
    void aPasswordMayContainColons(@ForAll @IntRange(min = 1, max = 5) int colons) {
        String password = ":qzq".repeat(colons);
        for (String scheme : List.of("redis", "postgres")) {
            String uri = scheme + "://joe:" + password + "@host:1/0";
            StoreUri parsed = new StoreAddress(uri, Map.of(), PROVIDERS).parsed();
            assertThat(parsed.user()).contains("joe");
            assertThat(parsed.password()).contains(password);
            assertThat(parsed + " " + UriText.of(uri).withoutSecrets().text()).doesNotContain("qzq");
        }
    }

    @Example
    void anInputBeyondItsLimitIsRefusedWithThatLimit() {
        String longest = "x".repeat(Inputs.LONGEST);
        assertThat(StoreUri.parse("redis://h", Map.of("password", longest)).password())
                .contains(longest);
        assertThatThrownBy(() -> StoreUri.parse("redis://h", Map.of("password", longest + "x")))
                .hasMessage("option password is too long: 65537 characters, and the limit is 65536");
        assertThatThrownBy(() -> UriText.of("redis://" + longest)).hasMessageEndingWith("the limit is 65536");
        assertThatThrownBy(() -> DURATION.parse(longest + "x")).hasMessageEndingWith("the limit is 65536");
        assertThatThrownBy(() -> Ticket.parse("m1." + longest)).hasMessageEndingWith("the limit is 1024");
        assertThatThrownBy(() -> TlsOptions.trustStore(longest)).hasMessageEndingWith("the limit is 4096");
        assertThatThrownBy(() -> UriText.of("redis://h?" + "a=b&".repeat(500) + "a=b"))
                .hasMessageEndingWith("more than 500 options");
        assertThatThrownBy(() -> StoreUri.parse("redis://" + "h,".repeat(500) + "h", Map.of()))
                .hasMessageEndingWith("more than 500 hosts");
    }

    private static void assertReadOrRefused(ThrowingCallable call) {
        Throwable error = assertTimeoutPreemptively(Duration.ofSeconds(10), () -> catchThrowable(call));
        if (error != null) {
            assertThat(error).isInstanceOf(IllegalArgumentException.class);
            assertThat(error.getMessage()).hasLineCount(1).hasSizeLessThan(400);
        }
    }
}
