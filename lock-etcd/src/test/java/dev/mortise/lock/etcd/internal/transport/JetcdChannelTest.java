package dev.mortise.lock.etcd.internal.transport;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.LogLines;
import dev.mortise.lock.QuietLog;
import io.etcd.jetcd.Client;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.net.InetAddress;
import java.net.ServerSocket;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

@ExtendWith(QuietLog.class)
class JetcdChannelTest {
    private static final String MESSAGE = "cannot reconnect this jetcd client";

    @Test
    void aClientWithoutTheFieldsCausesOneWarning() {
        JetcdChannel channel = new JetcdChannel((Client) Proxy.newProxyInstance(
                Client.class.getClassLoader(), new Class<?>[] {Client.class}, (proxy, method, arguments) -> null));
        try (LogLines log = new LogLines()) {
            channel.reconnect();
            channel.reconnect();
            assertThat(log.containing(MESSAGE)).singleElement().asString().startsWith("WARNING");
        }
    }

    @Test
    void theSupportedClientCausesNoneWithOrWithoutAChannel() throws IOException {
        try (ServerSocket server = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"));
                Client client = Client.builder()
                        .endpoints("http://127.0.0.1:" + server.getLocalPort())
                        .build();
                LogLines log = new LogLines()) {
            JetcdChannel channel = new JetcdChannel(client);
            channel.reconnect();
            client.getKVClient();
            channel.reconnect();
            assertThat(log.containing(MESSAGE)).isEmpty();
        }
    }
}
