package dev.mortise.lock.redis;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Reads the ACL rules that a page in {@code docs/stores} lists. */
public final class PrintedRights {
    private PrintedRights() {}

    /** The rules after the password in the page's {@code ACL SETUSER} command. */
    public static List<String> of(String page) {
        return List.of(
                find(page, "ACL SETUSER \\w+ on >PASSWORD ([^`]+)```").strip().split("\\s+", -1));
    }

    /** Returns the additional rules from the row of the Redis page's table that starts with this text. */
    static List<String> also(String purpose) {
        return Pattern.compile("`([^`]+)`")
                .matcher(find("redis.md", "\n\\| " + Pattern.quote(purpose) + ".*? \\| (`\\+.*) \\|\n"))
                .results()
                .flatMap(code -> Stream.of(code.group(1).replace("\\|", "|").split(" ", -1)))
                .toList();
    }

    private static String find(String page, String pattern) {
        try {
            Matcher matcher = Pattern.compile(pattern).matcher(Files.readString(Path.of("../docs/stores", page)));
            assertThat(matcher.find()).as("%s in %s", pattern, page).isTrue();
            return matcher.group(1);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
