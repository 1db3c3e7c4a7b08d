package dev.mortise.lock.zookeeper;

import dev.mortise.lock.internal.NameEncoding;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * What a lock and a claim are called in ZooKeeper. A lock is a container below the root, a claim an ephemeral sequential node in
 * it: {@code /mortise/NAME/OWNER:0000000042}.
 */
final class StoredLayout {
    /** The node below which everything is, in the chroot. */
    static final String ROOT = "/mortise";

    /** The version of the layout, in the data of the root. */
    static final String FORMAT = "mortise 1";

    /** Digits of the number that the server has given out. After an overflow it is negative, and never used. */
    private static final int DIGITS = 10;

    private final String root;

    StoredLayout(String chroot) {
        root = chroot + ROOT;
    }

    String root() {
        return root;
    }

    String container(String name) {
        return root + "/" + encode(name);
    }

    /** Persistent, with the data {@code VALUE OWNER}. No container's name starts with a dot. */
    String mark(String name) {
        return root + "/.mark:" + encode(name);
    }

    /** The lock that a child of the root stands for; empty for a mark or a foreign node. */
    static Optional<String> nameOfContainer(String node) {
        return NameEncoding.decode(node).filter(name -> encode(name).equals(node));
    }

    /** What the server adds the number to. */
    static String node(String owner) {
        return encode(owner) + ":";
    }

    /**
     * In printable ASCII, without collisions: slash, percent sign, control characters, space and every byte of UTF-8 beyond ASCII
     * become {@code %XX}, and so does a dot at the beginning, because {@code .} and {@code ..} are no names of nodes.
     */
    static String encode(String text) {
        String encoded = NameEncoding.encode(text, "/");
        return encoded.startsWith(".") ? "%2E" + encoded.substring(1) : encoded;
    }

    /** The owner as it is written in the name of a node; null if it is none of a claim. */
    static @Nullable String owner(String node) {
        return number(node) < 0
                ? null
                : node.substring(0, node.length() - DIGITS - 1)
                        .replace("%2E", ".")
                        .replace("%2F", "/")
                        .replace("%25", "%");
    }

    /** The number in the name of a node, {@code OWNER:0000000042}; -1 if it is none of a claim. */
    static long number(String node) {
        int colon = node.length() - DIGITS - 1;
        if (colon < 1 || node.charAt(colon) != ':') {
            return -1;
        }
        long number = 0;
        for (int i = colon + 1; i < node.length(); i++) {
            int digit = node.charAt(i) - '0';
            if (digit < 0 || digit > 9) {
                return -1;
            }
            number = 10 * number + digit;
        }
        return number;
    }

    static String last(String path) {
        return path.substring(path.lastIndexOf('/') + 1);
    }

    /** Those that come before this number, in their order. Nodes that are none of a claim do not count. */
    static List<String> before(long number, Collection<String> nodes) {
        TreeMap<Long, String> found = new TreeMap<>();
        for (String node : nodes) {
            long each = number(node);
            if (each >= 0 && each < number) {
                found.put(each, node);
            }
        }
        return new ArrayList<>(found.values());
    }

    /** The first of all claims; null if there is none. */
    static @Nullable String first(Collection<String> nodes) {
        String found = null;
        long least = Long.MAX_VALUE;
        for (String node : nodes) {
            long each = number(node);
            if (each >= 0 && each < least) {
                least = each;
                found = node;
            }
        }
        return found;
    }
}
