package dev.mortise.lock.etcd.internal.transport;

import static org.assertj.core.api.Assertions.assertThat;

import io.grpc.Status;
import java.io.IOException;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class FailuresTest {
    /** Timing decides how a client sees a server hang up on the wrong protocol. */
    @ParameterizedTest
    @ValueSource(strings = {"Network closed", "ClosedChannelException", "Connection reset", "Broken pipe"})
    void closedConnectionSuggestsTheOtherScheme(String cause) {
        Throwable failure = Status.UNAVAILABLE.withCause(new IOException(cause)).asException();
        assertThat(Failures.of(failure, "server", false, Failures.Kind.SECURE).advice())
                .contains("use etcd://");
        assertThat(Failures.of(failure, "server", false, Failures.Kind.PLAIN).advice())
                .contains("use etcds://");
    }

    /** The refusals of etcd 3.6 with this code that another member, or a later attempt, does not repeat. */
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
