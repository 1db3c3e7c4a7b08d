package dev.mortise.lock.jdbc;

import dev.mortise.lock.internal.NameEncoding;

/** How names are written into a column of a table. */
final class StoredLayout {
    private StoredLayout() {}

    /**
     * The name in printable ASCII, without collisions: a space, a percent sign and every byte of UTF-8 beyond printable
     * ASCII become {@code %XX}. So no database normalizes it, cuts it at a NUL, pads it or drops a space at its end;
     * the column must only be told to keep upper and lower case apart.
     */
    static String encode(String name) {
        return NameEncoding.encode(name, "");
    }
}
