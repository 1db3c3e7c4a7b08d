package dev.mortise.lock.internal.call;

import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.security.GeneralSecurityException;
import java.security.cert.CertPathBuilderException;
import java.security.cert.CertificateException;
import java.security.cert.CertificateExpiredException;
import java.security.cert.CertificateNotYetValidException;
import java.util.Objects;
import javax.net.ssl.SSLException;
import org.jspecify.annotations.Nullable;

/**
 * Explains why a TLS connection failed, and what to change.
 *
 * @param hasIdentity whether the client presents a certificate
 * @param howToDisable this store's spelling for a connection without TLS, such as {@code etcd://}
 */
public record TlsFailures(boolean hasIdentity, String howToDisable) {
    /** Explains any failure of a handshake over an established TCP connection. */
    public StoreFailure handshake(String server, Throwable failure) {
        StoreFailure certificate = serverCertificate(server, failure);
        if (certificate != null) {
            return certificate;
        }
        // A server that rejects the client sends an alert, or closes the connection under the client's next write.
        boolean rejected = find(failure, SocketException.class) != null
                || rootMessage(failure).contains("fatal alert");
        return rejected ? clientRejected(server, failure) : notTls(server, failure);
    }

    /** Explains a failure that has a TLS error among its causes; returns null for any other. */
    public @Nullable StoreFailure diagnose(String server, Throwable failure) {
        StoreFailure certificate = serverCertificate(server, failure);
        if (certificate != null || find(failure, SSLException.class) == null) {
            return certificate;
        }
        return rootMessage(failure).contains("not an SSL/TLS record")
                ? notTls(server, failure)
                : clientRejected(server, failure);
    }

    /** With TLS 1.3, a server rejects the client's certificate after the client has completed the handshake. */
    public StoreFailure clientRejected(String server, @Nullable Throwable failure) {
        return failure(
                server + " refused the TLS connection: it may " + (hasIdentity ? "not trust the" : "require a")
                        + " client certificate" + (failure == null ? "" : " (" + rootMessage(failure) + ")"),
                hasIdentity
                        ? "check that the server trusts the certificate in identity=FILE"
                        : "set identity=FILE to a PEM file with a certificate and its private key",
                failure);
    }

    private StoreFailure notTls(String server, Throwable failure) {
        return failure(
                "no TLS handshake with " + server
                        + (failure instanceof SocketTimeoutException ? " in time" : ": " + rootMessage(failure)),
                "check that the server uses TLS on this port; if not, use " + howToDisable,
                failure);
    }

    private static @Nullable StoreFailure serverCertificate(String server, Throwable failure) {
        String subject = "the certificate of " + server;
        String why = rootMessage(failure);
        if (find(failure, CertificateExpiredException.class) != null
                || find(failure, CertificateNotYetValidException.class) != null) {
            return failure(subject + " is not valid now: " + why, "renew it, and check this machine's clock", failure);
        }
        if (find(failure, CertPathBuilderException.class) != null) {
            return failure(
                    subject + " is not trusted: " + why,
                    "set trust=FILE to a PEM file with its CA certificate",
                    failure);
        }
        Throwable refusal = find(failure, CertificateException.class);
        if (refusal == null) {
            return null;
        }
        why = String.valueOf(refusal.getMessage());
        return why.contains("matching") || why.contains("subject alternative")
                ? failure(
                        subject + " is for another host: " + why, "use a host name that the certificate lists", failure)
                : failure(subject + " is refused: " + why, "install a different certificate on the server", failure);
    }

    private static @Nullable Throwable find(Throwable failure, Class<? extends Throwable> type) {
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            if (type.isInstance(cause)) {
                return cause;
            }
        }
        return null;
    }

    private static String rootMessage(Throwable failure) {
        Throwable cause = failure.getCause();
        return cause != null
                ? rootMessage(cause)
                : Objects.requireNonNullElse(
                        failure.getMessage(), failure.getClass().getSimpleName());
    }

    private static StoreFailure failure(String what, String advice, @Nullable Throwable cause) {
        boolean rejected = cause != null
                && (find(cause, GeneralSecurityException.class) != null
                        || rootMessage(cause).contains("fatal alert"));
        return new StoreFailure(
                rejected ? StoreFailure.Kind.CERTIFICATE : StoreFailure.Kind.HANDSHAKE,
                what,
                advice,
                Effect.NONE,
                cause);
    }
}
