package dev.mortise.lock.internal.config;

import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.StoreUri;
import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.util.List;
import java.util.Optional;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocketFactory;
import javax.net.ssl.TrustManagerFactory;
import org.jspecify.annotations.Nullable;

/** The options {@code trust} and {@code identity}, with their files read and checked. */
public final class TlsOptions {
    public static final Option<String> TRUST = Option.text(
            "trust", "", "A PEM file with the certificates to trust, in place of those that the JVM trusts.");
    public static final Option<String> IDENTITY = Option.text(
            "identity", "", "A PEM file with this client's certificate and private key, for servers that ask for one.");

    private final @Nullable TrustManagerFactory trust;
    private final @Nullable KeyManagerFactory identity;

    private TlsOptions(@Nullable TrustManagerFactory trust, @Nullable KeyManagerFactory identity) {
        this.trust = trust;
        this.identity = identity;
    }

    /**
     * Reads the files that the URI names.
     *
     * @param howToEnable this store's spelling for TLS, such as {@code etcds://}
     * @return null if TLS is not enabled
     * @throws IllegalArgumentException if a file is unusable, or is given without TLS
     */
    public static @Nullable TlsOptions read(StoreUri uri, boolean enabled, String howToEnable) {
        if (!enabled) {
            requireAbsent(uri, howToEnable);
            return null;
        }
        String trust = uri.get(TRUST);
        String identity = uri.get(IDENTITY);
        try {
            return new TlsOptions(
                    trust.isEmpty() ? null : readTrust(trust), identity.isEmpty() ? null : readIdentity(identity));
        } catch (GeneralSecurityException | IOException e) {
            throw new IllegalArgumentException("options trust and identity cannot be used: " + e, e);
        }
    }

    /** Refuses both options for a connection without TLS, which would ignore them. */
    public static void requireAbsent(StoreUri uri, String howToEnable) {
        for (Option<String> option : List.of(TRUST, IDENTITY)) {
            if (!uri.get(option).isEmpty()) {
                throw new IllegalArgumentException("option " + option.name() + " requires TLS: use " + howToEnable);
            }
        }
    }

    public Optional<TrustManagerFactory> trust() {
        return Optional.ofNullable(trust);
    }

    public Optional<KeyManagerFactory> identity() {
        return Optional.ofNullable(identity);
    }

    /** Without either option this is the JVM's default factory, which also uses the JVM's key store. */
    public SSLSocketFactory socketFactory() {
        try {
            if (trust == null && identity == null) {
                return SSLContext.getDefault().getSocketFactory();
            }
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(
                    identity == null ? null : identity.getKeyManagers(),
                    trust == null ? null : trust.getTrustManagers(),
                    null);
            return context.getSocketFactory();
        } catch (GeneralSecurityException e) {
            throw new IllegalArgumentException("TLS cannot be used: " + e, e);
        }
    }

    private static TrustManagerFactory readTrust(String file) throws GeneralSecurityException, IOException {
        TrustManagerFactory managers = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        managers.init(trustStore(file));
        return managers;
    }

    private static KeyManagerFactory readIdentity(String file) throws GeneralSecurityException, IOException {
        KeyManagerFactory managers = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
        managers.init(identityStore(file, new char[0]), new char[0]);
        return managers;
    }

    public static KeyStore trustStore(String file) throws GeneralSecurityException, IOException {
        KeyStore store = emptyKeyStore();
        for (Certificate certificate : new PemFile(TRUST.name(), file).certificates()) {
            store.setCertificateEntry("trusted-" + store.size(), certificate);
        }
        return store;
    }

    public static KeyStore identityStore(String file, char[] password) throws GeneralSecurityException, IOException {
        PemFile pem = new PemFile(IDENTITY.name(), file);
        Certificate[] chain = pem.certificates().toArray(Certificate[]::new);
        KeyStore store = emptyKeyStore();
        store.setKeyEntry("own", pem.privateKey(chain[0]), password, chain);
        return store;
    }

    private static KeyStore emptyKeyStore() throws GeneralSecurityException, IOException {
        KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
        store.load(null, null);
        return store;
    }
}
