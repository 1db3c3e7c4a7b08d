package dev.mortise.lock.zookeeper;

import dev.mortise.lock.internal.Inputs;
import dev.mortise.lock.internal.config.TlsOptions;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.BackendProvider;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.StoreUri;
import dev.mortise.lock.zookeeper.internal.connection.Connector;
import dev.mortise.lock.zookeeper.internal.connection.Rights;
import dev.mortise.lock.zookeeper.internal.connection.Tls;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.apache.zookeeper.client.ZKClientConfig;
import org.apache.zookeeper.common.PathUtils;
import org.apache.zookeeper.data.ACL;

/**
 * Opens the backend for {@code zookeeper://h1:2181,h2:2181,h3:2181/chroot}. It is found by its URI scheme; applications
 * do not use it directly.
 */
public final class ZooKeeperProvider implements BackendProvider {
    private static final String SCHEME = "zookeeper";
    private static final int PORT = 2181;

    private static final Option<Boolean> TLS = Option.flag("tls", false, "Whether to use TLS.");

    private static final Option<Duration> SHORTEST = Option.duration(
            "shortest-lease",
            "1s",
            "The shortest lease to offer, from 100ms to 60s; raised to the servers' minimum session timeout"
                    + " if that is longer.");

    private static final Option<String> ACL = Option.text(
            "acl",
            "",
            "Who may use new nodes, as in sasl:one,sasl:two. By default the logged-in user, or else everyone.");

    /** For {@link java.util.ServiceLoader}. */
    public ZooKeeperProvider() {}

    @Override
    public Map<String, Guarantees> schemes() {
        return Map.of(SCHEME, ZooKeeperBackend.guarantees(ZooKeeperBackend.USUAL_SHORTEST));
    }

    @Override
    public List<Option<?>> options() {
        return List.of(TLS, TlsOptions.TRUST, TlsOptions.IDENTITY, SHORTEST, ACL);
    }

    @Override
    public LockBackend open(StoreUri uri, BackendContext context) {
        if (!uri.scheme().equals(SCHEME)) {
            throw new IllegalArgumentException("scheme " + uri.scheme() + " is not supported; expected zookeeper");
        }
        if (uri.hosts().isEmpty()) {
            throw new IllegalArgumentException("uri names no host; expected for example zookeeper://host:2181");
        }
        String hosts = uri.hosts().stream()
                .map(host -> (host.name().indexOf(':') >= 0 ? "[" + host.name() + "]" : host.name()) + ":"
                        + host.port().orElse(PORT))
                .collect(Collectors.joining(","));
        if (uri.user().isPresent() != uri.password().isPresent()) {
            throw new IllegalArgumentException(
                    uri.user().isPresent() ? "user is given without a password" : "password is given without a user");
        }
        if (uri.user().map(user -> user.indexOf(':') >= 0).orElse(false)) {
            throw new IllegalArgumentException("user must not contain a colon, which ZooKeeper treats as a separator");
        }
        Duration shortest = uri.get(SHORTEST);
        if (shortest.toMillis() < 100 || shortest.toSeconds() > 60) {
            throw new IllegalArgumentException("option shortest-lease must be from 100ms to 60s: " + shortest);
        }
        ZKClientConfig config = new ZKClientConfig();
        config.setProperty(
                ZKClientConfig.ZOOKEEPER_REQUEST_TIMEOUT,
                String.valueOf(Math.max(1, context.callTimeout().toMillis())));
        Tls.configure(config, uri, uri.get(TLS));
        List<Connector.Login> logins = uri.user()
                .map(user -> List.of(new Connector.Login(
                        "digest",
                        () -> (user + ":" + uri.currentSecret("password").orElse(""))
                                .getBytes(StandardCharsets.UTF_8))))
                .orElse(List.of());
        Connector connector = new Connector(() -> hosts, logins, config, Rights.parse(uri.get(ACL), !logins.isEmpty()));
        return ZooKeeperBackend.open(uri.toString(), connector, chroot(uri.path()), shortest, context);
    }

    private static String chroot(String path) {
        String chroot = path.endsWith("/") ? path.substring(0, path.length() - 1) : path;
        if (chroot.isEmpty()) {
            return "";
        }
        try {
            PathUtils.validatePath(chroot);
        } catch (IllegalArgumentException e) {
            // The cause is dropped, because it quotes the whole path.
            throw new IllegalArgumentException("the path of the uri is not a valid ZooKeeper path: "
                    + Inputs.shown(String.valueOf(e.getMessage())));
        }
        if (chroot.equals("/zookeeper") || chroot.startsWith("/zookeeper/")) {
            throw new IllegalArgumentException("the path of the uri is reserved by ZooKeeper: " + Inputs.shown(chroot));
        }
        return chroot;
    }
}
