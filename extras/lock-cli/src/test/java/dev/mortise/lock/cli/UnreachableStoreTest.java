package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Thorough;
import java.net.InetSocketAddress;
import java.net.Socket;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Each store's library fails and logs in its own way, but the user gets one line that names the address. */
@Thorough
class UnreachableStoreTest extends CommandTest {
    @ParameterizedTest
    @ValueSource(
            strings = {"redis://%s", "etcd://%s", "zookeeper://%s", "jdbc:postgresql://%s/a", "jdbc:mariadb://%s/a"})
    void theCommandDoesNotRun(String pattern) throws Exception {
        // A bound socket that does not listen refuses connections, and keeps others from taking its port.
        try (Socket refusing = new Socket()) {
            refusing.bind(new InetSocketAddress("127.0.0.1", 0));
            String store = pattern.formatted("127.0.0.1:" + refusing.getLocalPort());
            Mortise run = ends(69, "run", "x", "--lease", "16s", "--store", store, "--", "echo", "ran");
            assertThat(run.err()).contains(store).hasLineCount(1);
            assertThat(run.out()).isEmpty();
            assertThat(Mortise.tmp(folder)).isEmptyDirectory();
        }
    }
}
