package dev.mortise.lock.redis.internal.connection;

import dev.mortise.lock.internal.TlsFailures;
import dev.mortise.lock.internal.TlsOptions;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.SSLSocketFactory;

/**
 * Layers TLS over the sockets of Jedis. It verifies the host name, which Jedis 6 does not. It also completes the
 * handshake at once, so that a failed handshake can be distinguished from a failed request.
 */
public final class TlsSockets extends SSLSocketFactory {
    private final SSLSocketFactory factory;
    private final SSLParameters restrictions;
    private final TlsFailures failures;

    public TlsSockets(TlsOptions options) {
        this(options.socketFactory(), new SSLParameters(), options.identity().isPresent());
    }

    /** @param restrictions the protocols and cipher suites to allow, where they are set */
    public TlsSockets(SSLSocketFactory factory, SSLParameters restrictions, boolean hasIdentity) {
        this.factory = factory;
        this.restrictions = restrictions;
        failures = new TlsFailures(hasIdentity, "redis:// or tls=false");
    }

    TlsFailures failures() {
        return failures;
    }

    @Override
    public Socket createSocket(Socket plain, String host, int port, boolean autoClose) throws IOException {
        SSLSocket socket = (SSLSocket) factory.createSocket(plain, host, port, autoClose);
        socket.setSSLParameters(restrictions);
        SSLParameters parameters = socket.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        socket.setSSLParameters(parameters);
        try {
            socket.startHandshake();
        } catch (IOException e) {
            throw new ConnectFailure(failures.handshake(host + ":" + port, e));
        }
        return socket;
    }

    @Override
    public Socket createSocket(String host, int port) throws IOException {
        return createSocket(new Socket(host, port), host, port, true);
    }

    @Override
    public Socket createSocket(String host, int port, InetAddress localHost, int localPort) throws IOException {
        return createSocket(new Socket(host, port, localHost, localPort), host, port, true);
    }

    @Override
    public Socket createSocket(InetAddress host, int port) throws IOException {
        return createSocket(host.getHostName(), port);
    }

    @Override
    public Socket createSocket(InetAddress host, int port, InetAddress localHost, int localPort) throws IOException {
        return createSocket(host.getHostName(), port, localHost, localPort);
    }

    @Override
    public String[] getDefaultCipherSuites() {
        return factory.getDefaultCipherSuites();
    }

    @Override
    public String[] getSupportedCipherSuites() {
        return factory.getSupportedCipherSuites();
    }
}
