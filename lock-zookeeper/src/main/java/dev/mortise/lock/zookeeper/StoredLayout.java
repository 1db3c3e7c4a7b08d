package dev.mortise.lock.zookeeper;

import dev.mortise.lock.internal.NameEncoding;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The names of the nodes in ZooKeeper. A lock is a container below the root, and a claim is an ephemeral sequential
 * node in that container: {@code /mortise/NAME/OWNER:0000000042}.
 */
final class StoredLayout {
    /** The parent of all locks and marks, relative to the chroot. */
    static final String ROOT = "/mortise";

    /** The version of the layout, in the data of the root. */
    static final String FORMAT = "mortise 1";

    /** The digits of a sequence number. After an overflow the number is negative, and is never used. */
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

    /**
     * The path of a mark: a persistent node with the data {@code VALUE OWNER}. No container's name starts with a dot.
     */
    String mark(String name) {
        return root + "/.mark:" + encode(name);
    }

    /** The lock that a child of the root stands for; empty for a mark or a foreign node. */
    static Optional<String> nameOfContainer(String node) {
        return NameEncoding.decode(node).filter(name -> encode(name).equals(node));
    }

    /** The start of a claim's node name, to which the server appends the sequence number. */
    static String node(String owner) {
        return encode(owner) + ":";
    }

    /**
     * Encodes text in printable ASCII without collisions. Slash, percent sign, space, control characters and non-ASCII
     * UTF-8 bytes become {@code %XX}. So does a leading dot, because {@code .} and {@code ..} are not valid node names.
     */
    static String encode(String text) {
        String encoded = NameEncoding.encode(text, "/");
        return encoded.startsWith(".") ? "%2E" + encoded.substring(1) : encoded;
    }

    /** Returns the owner in a node's name, or null if the node is not a claim. */
    static @Nullable String owner(String node) {
        return number(node) < 0
                ? null
                : node.substring(0, node.length() - DIGITS - 1)
                        .replace("%2E", ".")
                        .replace("%2F", "/")
                        .replace("%25", "%");
    }

    /** Returns the sequence number in a name such as {@code OWNER:0000000042}, or -1 if the node is not a claim. */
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

    /** Returns the claims with a smaller sequence number, in order. Other nodes are ignored. */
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

    /** Returns the claim with the smallest sequence number, or null if there is none. */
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
