package dev.mortise.lock.jdbc.internal.sql;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.Locale;
import java.util.Objects;

/** Reads statements from the bundled {@code .sql} files. */
public final class Ddl {
    /** Users extract the files from the jar by this path, so it must not change. */
    private static final String FOLDER = "/dev/mortise/lock/jdbc/";

    private Ddl() {}

    /** Returns the statement that creates {@code table}, from the bundled file {@code resource}. */
    public static String createTable(String resource, String table) {
        try (InputStream in = Objects.requireNonNull(Ddl.class.getResourceAsStream(FOLDER + resource), resource)) {
            String text = new String(in.readAllBytes(), StandardCharsets.UTF_8).replaceAll("(?m)--.*$", "");
            for (String statement : text.split(";", -1)) {
                String stripped = statement.strip();
                if (stripped.toLowerCase(Locale.ROOT).startsWith("create table if not exists " + table)) {
                    return stripped;
                }
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        throw new IllegalStateException(resource + " has no table " + table);
    }
}
