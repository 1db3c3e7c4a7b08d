package dev.mortise.lock.cli;

import com.google.gson.GsonBuilder;
import com.google.gson.JsonElement;

/** Prints JSON on one line, in ASCII, so that it is the same in every locale and cannot control a terminal. */
final class Json {
    private Json() {}

    static void print(JsonElement value) {
        String json = new GsonBuilder().serializeNulls().create().toJson(value);
        StringBuilder ascii = new StringBuilder(json.length());
        json.chars().forEach(c -> ascii.append(c < 0x7f ? Character.toString(c) : String.format("\\u%04x", c)));
        System.out.println(ascii);
    }
}
