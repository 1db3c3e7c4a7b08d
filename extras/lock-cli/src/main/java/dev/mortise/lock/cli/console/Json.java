package dev.mortise.lock.cli.console;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonElement;
import java.util.HexFormat;
import java.util.Iterator;
import java.util.stream.Stream;

/** Prints JSON on one line, in ASCII, so that it is the same in every locale and cannot control a terminal. */
public final class Json {
    private static final Gson GSON = new GsonBuilder().serializeNulls().create();

    private Json() {}

    public static void print(JsonElement value) {
        System.out.println(ascii(value));
    }

    /** Prints an array, with only one element in memory at a time. */
    public static void print(Stream<? extends JsonElement> elements) {
        System.out.print("[");
        String separator = "";
        for (Iterator<? extends JsonElement> each = elements.iterator(); each.hasNext(); separator = ",") {
            System.out.print(separator + ascii(each.next()));
        }
        System.out.println("]");
    }

    private static String ascii(JsonElement value) {
        StringBuilder ascii = new StringBuilder();
        GSON.toJson(value).chars().forEach(c -> {
            if (c < 0x7f) {
                ascii.append((char) c);
            } else {
                ascii.append("\\u").append(HexFormat.of().toHexDigits((char) c));
            }
        });
        return ascii.toString();
    }
}
