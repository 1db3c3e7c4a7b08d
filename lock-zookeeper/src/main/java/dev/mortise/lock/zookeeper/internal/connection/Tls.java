package dev.mortise.lock.zookeeper.internal.connection;

import dev.mortise.lock.internal.call.TlsFailures;
import dev.mortise.lock.internal.config.TextFile;
import dev.mortise.lock.internal.config.TlsOptions;
import dev.mortise.lock.spi.Option;
import dev.mortise.lock.spi.StoreUri;
import java.io.File;
import java.io.IOException;
import java.io.OutputStream;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.util.Optional;
import java.util.UUID;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import org.apache.zookeeper.client.ZKClientConfig;
import org.apache.zookeeper.common.ClientX509Util;
import org.apache.zookeeper.common.X509Exception;
import org.apache.zookeeper.util.PemReader;

/** Applies {@link TlsOptions} to ZooKeeper's client, which reads the files itself and only logs a failed handshake. */
public final class Tls {
    private static final String TRUST = "zookeeper.ssl.trustStore";
    private static final String IDENTITY = "zookeeper.ssl.keyStore";
    private static final int LONGEST_LINE = 200;

    private Tls() {}

    /**
     * Checks the files and passes their paths to ZooKeeper's client.
     *
     * @throws IllegalArgumentException if a file is unusable, or is given without TLS
     */
    public static void configure(ZKClientConfig config, StoreUri uri, boolean enabled) {
        if (!enabled) {
            TlsOptions.requireAbsent(uri, "tls=true");
            return;
        }
        config.setProperty(ZKClientConfig.SECURE_CLIENT, "true");
        config.setProperty(ZKClientConfig.ZOOKEEPER_CLIENT_CNXN_SOCKET, "org.apache.zookeeper.ClientCnxnSocketNetty");
        String trust = uri.get(TlsOptions.TRUST);
        String identity = uri.get(TlsOptions.IDENTITY);
        if (!trust.isEmpty()) {
            set(
                    config,
                    TRUST,
                    trust,
                    () -> PemReader.loadTrustStore(new File(trust)),
                    password -> TlsOptions.trustStore(trust));
        }
        if (!identity.isEmpty()) {
            File file = new File(identity);
            set(
                    config,
                    IDENTITY,
                    identity,
                    () -> PemReader.loadKeyStore(file, file, Optional.empty()),
                    password -> TlsOptions.identityStore(identity, password));
        }
    }

    /**
     * ZooKeeper takes only paths, and reads fewer formats than we do. It gets any other file as a temporary key store,
     * which only this user can read and whose random password stays in memory.
     */
    private static void set(ZKClientConfig config, String property, String file, Pem direct, Converter converter) {
        if (isPlain(property.equals(TRUST) ? TlsOptions.TRUST : TlsOptions.IDENTITY, file) && isReadable(direct)) {
            config.setProperty(property + ".location", file);
            config.setProperty(property + ".type", "PEM");
            return;
        }
        String password = UUID.randomUUID().toString();
        try {
            KeyStore store = converter.read(password.toCharArray());
            Path copy = Files.createTempFile("mortise-zookeeper", ".keystore");
            copy.toFile().deleteOnExit();
            try (OutputStream out = Files.newOutputStream(copy)) {
                store.store(out, password.toCharArray());
            }
            config.setProperty(property + ".location", copy.toString());
            config.setProperty(property + ".type", store.getType());
            config.setProperty(property + ".password", password);
        } catch (IOException | GeneralSecurityException e) {
            throw new IllegalArgumentException(
                    file + " cannot be converted for ZooKeeper (" + e
                            + "); save it as ASCII PEM, with any key in PKCS #8",
                    e);
        }
    }

    private interface Pem {
        KeyStore read() throws IOException, GeneralSecurityException;
    }

    private interface Converter {
        KeyStore read(char[] password) throws IOException, GeneralSecurityException;
    }

    /** ZooKeeper's reader has no size limit, and its patterns backtrack on long lines with dashes. */
    private static boolean isPlain(Option<String> option, String file) {
        try {
            return TextFile.read(option.name(), file, StandardCharsets.ISO_8859_1)
                    .lines()
                    .noneMatch(line -> line.length() > LONGEST_LINE && line.contains("-"));
        } catch (IllegalArgumentException e) {
            return false; // The conversion reports it, without quoting PEM text that was given as a path.
        }
    }

    private static boolean isReadable(Pem pem) {
        try {
            return pem.read().size() > 0;
        } catch (IOException | GeneralSecurityException | RuntimeException | StackOverflowError e) {
            return false; // The message may quote the key.
        }
    }

    /**
     * Repeats the TLS handshake of ZooKeeper's client, which only logs why it failed.
     *
     * @param socket a connected socket with a read timeout
     * @return the outcome and a suggested remedy
     */
    static String diagnose(ZKClientConfig config, Socket socket, String host, int port) {
        String server = host + ":" + port;
        TlsFailures failures = new TlsFailures(config.getProperty(IDENTITY + ".location") != null, "tls=false");
        boolean done = false;
        try (ClientX509Util util = new ClientX509Util();
                SSLSocket secure = (SSLSocket)
                        util.createSSLContext(config).getSocketFactory().createSocket(socket, host, port, true)) {
            SSLParameters parameters = secure.getSSLParameters();
            parameters.setEndpointIdentificationAlgorithm("HTTPS");
            secure.setSSLParameters(parameters);
            secure.startHandshake();
            done = true;
            // Since TLS 1.3, a server rejects a client certificate only after the client has finished the handshake.
            return secure.getInputStream().read() < 0
                    ? failures.clientRejected(server, null).describe()
                    : server + ": TLS " + Connector.NO_SESSION;
        } catch (SocketTimeoutException e) {
            return done
                    ? server + ": TLS " + Connector.NO_SESSION + " in time"
                    : failures.handshake(server, e).describe();
        } catch (IOException e) {
            return (done ? failures.clientRejected(server, e) : failures.handshake(server, e)).describe();
        } catch (X509Exception e) {
            return "the files of options trust and identity cannot be used any more";
        }
    }
}
