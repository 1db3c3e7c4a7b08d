package dev.mortise.acceptance;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.tck.TcpProxy;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A client with default settings, which reaches each server of its store through a proxy of its own. */
final class ProxiedClient implements AutoCloseable {
    private static final Pattern ADDRESS = Pattern.compile("127\\.0\\.0\\.1:(\\d+)");

    private final List<TcpProxy> proxies = new ArrayList<>();
    private final String uri;
    private final LockClient locks;

    ProxiedClient(String directUri) throws IOException {
        StringBuilder proxied = new StringBuilder();
        Matcher address = ADDRESS.matcher(directUri);
        while (address.find()) {
            TcpProxy proxy = new TcpProxy(Integer.parseInt(address.group(1)));
            proxies.add(proxy);
            address.appendReplacement(proxied, "127.0.0.1:" + proxy.port());
        }
        uri = address.appendTail(proxied).toString();
        locks = LockClient.connect(uri);
    }

    /** The store's URI with the proxies' addresses. */
    String uri() {
        return uri;
    }

    LockClient locks() {
        return locks;
    }

    /** From now on no byte passes in either direction. Connections stay open, and new ones are accepted. */
    void silence() {
        for (TcpProxy proxy : proxies) {
            proxy.requests(TcpProxy.Mode.HOLD);
            proxy.replies(TcpProxy.Mode.HOLD);
        }
    }

    /** Delivers the bytes that were held back, and all that follow. */
    void heal() {
        proxies.forEach(TcpProxy::heal);
    }

    @Override
    public void close() {
        heal();
        locks.close();
        proxies.forEach(TcpProxy::close);
    }
}
