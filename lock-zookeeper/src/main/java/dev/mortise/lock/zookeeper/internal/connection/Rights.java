package dev.mortise.lock.zookeeper.internal.connection;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.data.ACL;
import org.apache.zookeeper.data.Id;

/**
 * Chooses the ACL of a new node: the configured one, or else all rights for the logged-in user, or else for everyone.
 * Thread-safe.
 */
public final class Rights {
    private static final Pattern ENTRY = Pattern.compile("(\\w+):(.+?)(?::([cdrwa]+))?");

    /** The letters of ZooKeeper's permissions, by bit. */
    private static final String PERMISSIONS = "rwcda";

    private final Function<String, List<ACL>> configured;
    private volatile boolean loggedIn;

    /** {@code configured} returns the ACL for a path, or an empty list if none is configured. */
    Rights(Function<String, List<ACL>> configured, boolean loggedIn) {
        this.configured = configured;
        this.loggedIn = loggedIn;
    }

    /** Parses the option {@code acl}, which has the syntax of ZooKeeper's {@code setAcl} with optional permissions. */
    public static Rights parse(String option, boolean loggedIn) {
        List<ACL> acl = option.isBlank()
                ? List.of()
                : Stream.of(option.split(",")).map(Rights::entry).toList();
        return new Rights(path -> acl, loggedIn);
    }

    private static ACL entry(String text) {
        Matcher entry = ENTRY.matcher(text.strip());
        if (!entry.matches()) {
            throw new IllegalArgumentException(
                    "option acl must list scheme:id or scheme:id:permissions, as in sasl:billing,world:anyone:r");
        }
        int permissions = Objects.requireNonNullElse(entry.group(3), PERMISSIONS)
                .chars()
                .map(letter -> 1 << PERMISSIONS.indexOf(letter))
                .reduce(0, (a, b) -> a | b);
        return new ACL(permissions, new Id(entry.group(1), entry.group(2)));
    }

    /** A SASL login finishes before the first response of a session, and so before the root is created. */
    void saslAuthenticated() {
        loggedIn = true;
    }

    List<ACL> of(String path) {
        List<ACL> acl = configured.apply(path);
        if (acl.isEmpty()) {
            return loggedIn ? ZooDefs.Ids.CREATOR_ALL_ACL : ZooDefs.Ids.OPEN_ACL_UNSAFE;
        }
        // ZooKeeper calls contains(null), which an immutable list rejects.
        return new ArrayList<>(acl);
    }
}
