package dev.mortise.lock.jdbc.internal.sql;

import java.util.List;
import java.util.stream.Collectors;

/** Writes printable ASCII as JSON, for databases that have no array parameters. */
public final class Json {
    private Json() {}

    public static String string(String value) {
        return '"' + value.replace("\\", "\\\\").replace("\"", "\\\"") + '"';
    }

    public static String array(List<String> values) {
        return values.stream().map(Json::string).collect(Collectors.joining(",", "[", "]"));
    }
}
