package dev.mortise.lock.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Ports;
import dev.mortise.lock.Thorough;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.util.Map;
import java.util.logging.Logger;
import java.util.logging.SimpleFormatter;
import java.util.logging.StreamHandler;
import java.util.stream.Collectors;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Combinators;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;

/** No malformed URI shows any part of its password, in an exception or in the log. */
class SecretProperties {
    /** Every part of a generated password has this text, which no message has by chance. */
    private static final String PART = "qzq";

    /** Nothing listens here, so a URI that turns out to be valid fails as well. */
    private static final String HOST = "127.0.0.1:" + Ports.free();

    @Provide
    Arbitrary<String> uris() {
        Arbitrary<String> schemes = Arbitraries.of(
                "redis://",
                "valkey://",
                "redlock://",
                "etcd://",
                "zk://",
                "postgres://",
                "mariadb://",
                "jdbc:postgresql://",
                "jdbc:mariadb://",
                "jdbc:mysql://",
                "jdbc:h2:tcp://",
                "jdbc:sqlite:/none/",
                "jdbc:other://",
                "other://",
                "redis:/",
                "");
        Arbitrary<String> passwords = Arbitraries.of("@:/?#&=;,% \\[](){}'\"+".split("", -1))
                .list()
                .ofMaxSize(3)
                .map(marks -> marks.stream().map(mark -> mark + PART).collect(Collectors.joining("", PART, "")));
        Arbitrary<String> asOption = Combinators.combine(
                        Arbitraries.of(
                                "",
                                "/0",
                                "/0?user=u",
                                "/0?lease=5s",
                                "/0?strategy=table",
                                "/0?sslmode=require",
                                "/0;user=u"),
                        Arbitraries.of("?", "&", ";", " ", ",", "/", "#", ""),
                        Arbitraries.of("password=", "PASSWORD=", "pwd=", "Password = ", "sslpassword="))
                .as((path, separator, name) -> HOST + path + separator + name + "*");
        Arbitrary<String> asLogin = Arbitraries.of(
                "u:*@" + HOST + "/0", ":*@" + HOST, "u:*@" + HOST + ":x/0?a=b", "u:*%40" + HOST + "/0", "u:*/0");
        return Combinators.combine(schemes, Arbitraries.oneOf(asOption, asLogin), passwords)
                .filter(SecretProperties::isPassword)
                .as((scheme, rest, password) -> scheme + rest.replace("*", password));
    }

    /** A file has no login before it, and the text after a URI's only @ is its host. */
    private static boolean isPassword(String scheme, String rest, String password) {
        boolean login = rest.contains(":*");
        boolean inAuthority = !rest.startsWith(HOST + "/") && !rest.contains("@");
        return !(login && scheme.contains("sqlite")) && !(inAuthority && password.contains("@"));
    }

    @Example
    void theRestOfALoginIsNoDriverOption() {
        noPartOfAPasswordIsShown("postgres://u:qzq@qzq?qzq@" + HOST + ":x/0?a=b");
        noPartOfAPasswordIsShown("postgres://u:qzq@qzq?qzq=qzq@" + HOST + "/0");
        noPartOfAPasswordIsShown("mariadb://u:qzq@qzq/qzq?qzq=qzq@" + HOST + "/0");
        noPartOfAPasswordIsShown("mysql://u:qzq@qzq/qzq?qzq=qzq@" + HOST + "/0");
    }

    @Property(tries = 5000)
    @Thorough
    void noPartOfAPasswordIsShown(@ForAll("uris") String uri) {
        ByteArrayOutputStream shown = new ByteArrayOutputStream();
        StreamHandler log = new StreamHandler(shown, new SimpleFormatter());
        Logger.getLogger("").addHandler(log);
        Throwable error = catchThrowable(
                () -> LockClient.connect(uri, Map.of("call-timeout", "20ms")).close());
        Logger.getLogger("").removeHandler(log);
        log.flush();
        assertThat(error).as(uri).isInstanceOfAny(IllegalArgumentException.class, LockStoreException.class);
        error.printStackTrace(new PrintStream(shown, true, UTF_8));
        assertThat(shown.toString(UTF_8)).as(uri).doesNotContainIgnoringCase(PART);
    }
}
