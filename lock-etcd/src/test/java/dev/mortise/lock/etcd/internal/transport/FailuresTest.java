package dev.mortise.lock.etcd.internal.transport;

import static org.assertj.core.api.Assertions.assertThat;

import io.grpc.Status;
import java.io.IOException;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class FailuresTest {
    /** The error for a server that closes a connection with the wrong protocol depends on timing. */
    @ParameterizedTest
    @ValueSource(strings = {"Network closed", "ClosedChannelException", "Connection reset", "Broken pipe"})
    void closedConnectionSuggestsTheOtherScheme(String cause) {
        Throwable failure = Status.UNAVAILABLE.withCause(new IOException(cause)).asException();
        assertThat(Failures.of(failure, "server", false, Failures.Kind.SECURE).advice())
                .contains("use etcd://");
        assertThat(Failures.of(failure, "server", false, Failures.Kind.PLAIN).advice())
                .contains("use etcds://");
    }

    /** etcd 3.6 reports these errors as FAILED_PRECONDITION, although another member or a retry can succeed. */
    @ParameterizedTest
    @ValueSource(strings = {"rpc not supported for learner", "not capable", "not leader"})
    void aMemberThatCannotServeIsUnavailable(String message) {
        Throwable failure = Status.FAILED_PRECONDITION
                .withDescription("etcdserver: " + message)
                .asException();
        assertThat(Failures.of(failure, "server", true, Failures.Kind.PLAIN).isUnavailable())
                .isTrue();
    }
}
