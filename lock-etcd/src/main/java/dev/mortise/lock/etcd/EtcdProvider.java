package dev.mortise.lock.etcd;

import dev.mortise.lock.etcd.internal.transport.Connections;
import dev.mortise.lock.etcd.internal.transport.Failures;
import dev.mortise.lock.etcd.internal.transport.GrpcTransport;
import dev.mortise.lock.etcd.internal.transport.Login;
import dev.mortise.lock.internal.call.Effect;
import dev.mortise.lock.internal.config.TlsOptions;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.BackendProvider;
import dev.mortise.lock.spi.Guarantees;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.StoreUri;
import java.util.List;
import java.util.Map;

/**
 * Opens the backend for {@code etcd://h1,h2,h3} and, with TLS, {@code etcds://h1,h2,h3}. It is found by its URI scheme;
 * applications do not use it directly.
 */
public final class EtcdProvider implements BackendProvider {
    private static final String PLAIN = "etcd";
    private static final String SECURE = "etcds";
    private static final int PORT = 2379;

    private static final Option<String> PREFIX = Option.text(
            "prefix", StoredLayout.PREFIX, "Prefix of all keys; the same for all clients that share locks.");

    /** For {@link java.util.ServiceLoader}. */
    public EtcdProvider() {}

    @Override
    public Map<String, Guarantees> schemes() {
        return Map.of(PLAIN, EtcdBackend.GUARANTEES, SECURE, EtcdBackend.GUARANTEES);
    }

    @Override
    public List<Option<?>> options() {
        return List.of(PREFIX, TlsOptions.TRUST, TlsOptions.IDENTITY);
    }

    @Override
    public LockBackend open(StoreUri uri, BackendContext context) {
        if (!schemes().containsKey(uri.scheme())) {
            throw new IllegalArgumentException("scheme " + uri.scheme() + " is not supported; expected etcd or etcds");
        }
        String prefix = StoredLayout.requirePrefix(uri.get(PREFIX));
        if (uri.hosts().isEmpty()) {
            throw new IllegalArgumentException(
                    "uri names no host; expected for example " + uri.scheme() + "://host:" + PORT);
        }
        if (!uri.path().isEmpty() && !uri.path().equals("/")) {
            throw new IllegalArgumentException("uri has a path, which etcd does not support: use option prefix");
        }
        if (uri.user().isPresent() && uri.password().isEmpty()) {
            throw new IllegalArgumentException("user is given without a password");
        }
        if (uri.user().isEmpty() && uri.password().isPresent()) {
            throw new IllegalArgumentException("password is given without a user");
        }
        boolean secure = uri.scheme().equals(SECURE);
        TlsOptions tls = TlsOptions.read(uri, secure, "etcds://");
        List<Connections.Address> addresses = uri.hosts().stream()
                .map(host -> new Connections.Address(host.name(), host.port().orElse(PORT)))
                .distinct()
                .toList();
        Settings settings = new Settings(prefix, context);
        try {
            Connections connections = new Connections(uri.toString(), addresses, tls, context.callTimeout());
            Login login = new Login(
                    connections,
                    uri.user().orElse(null),
                    () -> uri.currentSecret("password").orElse(""));
            return new EtcdBackend(new GrpcTransport(connections, login, settings.resendAfter()), settings).opened();
        } catch (LinkageError e) {
            throw Failures.mixedVersions(e, Effect.NONE).toException(uri.toString(), "open");
        }
    }
}
