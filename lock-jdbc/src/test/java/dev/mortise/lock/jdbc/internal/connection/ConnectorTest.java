package dev.mortise.lock.jdbc.internal.connection;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.lang.reflect.Proxy;
import java.net.SocketTimeoutException;
import java.sql.Connection;
import java.sql.Driver;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests the connector with a fake driver, so that the test decides when each connection arrives. */
class ConnectorTest {
    private static final long LONG_NANOS = Duration.ofMinutes(1).toNanos();

    /** The results of successive connection attempts. */
    private final BlockingQueue<Callable<Connection>> answers = new LinkedBlockingQueue<>();

    private final List<Connection> closed = new CopyOnWriteArrayList<>();

    private final AtomicInteger logins = new AtomicInteger();
    private final Driver driver = proxy(Driver.class, (self, method) -> {
        logins.incrementAndGet();
        return answers.take().call();
    });

    private interface Body {
        Object call(Object self, String method) throws Exception;
    }

    private static <T> T proxy(Class<T> type, Body body) {
        return type.cast(Proxy.newProxyInstance(
                type.getClassLoader(), new Class<?>[] {type}, (self, method, arguments) -> switch (method.getName()) {
                    case "equals" -> self == arguments[0];
                    case "hashCode" -> System.identityHashCode(self);
                    case "toString" -> type.getSimpleName() + "@" + System.identityHashCode(self);
                    default -> body.call(self, method.getName());
                }));
    }

    private Connection connection() {
        return proxy(Connection.class, (self, method) -> method.equals("close") ? closed.add((Connection) self) : null);
    }

    private Connection connect(Connector connector, long nanos) throws SQLException {
        return connector.connect(driver, "jdbc:x", new Properties(), nanos);
    }

    /** However slow the server is, a connection that one call requested serves a later call. */
    @Test
    void aLateConnectionServesTheNext() throws Exception {
        Connector connector = new Connector(Duration.ofMinutes(10));
        for (int i = 0; i < 3; i++) {
            assertThatThrownBy(() -> connect(connector, 1_000_000))
                    .isInstanceOf(Refusal.class)
                    .hasMessageContaining("did not answer within 1 ms");
        }
        Connection first = connection();
        Connection second = connection();
        answers.add(() -> first);
        // This call gets an earlier attempt's connection, because its own attempt is still pending.
        assertThat(connect(connector, LONG_NANOS)).isSameAs(first);
        answers.add(() -> second);
        assertThat(connect(connector, LONG_NANOS)).isSameAs(second);
        assertThat(closed).isEmpty();
    }

    @Test
    void aLateConnectionIsClosedAlsoBehindAProxyThatForwardsEquals() {
        Connector connector = new Connector(Duration.ZERO);
        assertThatThrownBy(() -> connect(connector, 1_000_000)).isInstanceOf(Connector.Timeout.class);
        Connection target = connection();

        answers.add(() -> (Connection) Proxy.newProxyInstance(
                Connection.class.getClassLoader(),
                new Class<?>[] {Connection.class},
                (_, method, arguments) -> method.invoke(target, arguments)));

        await().untilAsserted(() -> assertThat(closed).containsExactly(target));
    }

    /** An earlier call whose attempt hangs does not take a later call's connection. */
    @Test
    void connectionGoesToItsOwnCallerFirst() throws Exception {
        Connector connector = new Connector(Duration.ofMinutes(10));
        CountDownLatch never = new CountDownLatch(1);
        answers.add(() -> {
            never.await();
            throw new SQLException("never");
        });
        FutureTask<Connection> earlier = new FutureTask<>(() -> connect(connector, LONG_NANOS));
        new Thread(earlier).start();
        await().until(answers::isEmpty);
        Connection own = connection();
        answers.add(() -> own);
        assertThat(connect(connector, LONG_NANOS)).isSameAs(own);
        never.countDown();
        assertThatThrownBy(earlier::get).hasRootCauseMessage("never");
    }

    @Test
    void unusedLateConnectionIsClosed() {
        Connector connector = new Connector(Duration.ZERO);
        assertThatThrownBy(() -> connect(connector, 1)).isInstanceOf(Refusal.class);
        Connection late = connection();
        answers.add(() -> late);
        await().until(() -> closed.contains(late));
    }

    /** The failure of an earlier call's attempt does not fail a later call. */
    @Test
    void lateFailureDoesNotAffectALaterCall() throws Exception {
        Connector connector = new Connector(Duration.ofMinutes(10));
        assertThatThrownBy(() -> connect(connector, 1)).isInstanceOf(Refusal.class);
        answers.add(() -> {
            throw new SQLException("late");
        });
        await().until(answers::isEmpty);
        Connection own = connection();
        answers.add(() -> own);
        assertThat(connect(connector, LONG_NANOS)).isSameAs(own);
        answers.add(() -> {
            throw new SQLException("mine");
        });
        assertThatThrownBy(() -> connect(connector, LONG_NANOS)).hasMessage("mine");
    }

    private void timesOut(Connector connector, int calls) {
        for (int i = 0; i < calls; i++) {
            assertThatThrownBy(() -> connect(connector, 10_000_000)).isInstanceOf(Connector.Timeout.class);
        }
    }

    @Test
    void aSilentServerGetsOneLoginPerInterval() {
        Duration interval = Duration.ofMillis(200);
        Connector connector = new Connector(Duration.ZERO, interval);
        long start = System.nanoTime();
        timesOut(connector, 60);
        int intervals = (int) ((System.nanoTime() - start) / interval.toNanos());
        await().untilAsserted(() -> assertThat(logins).hasValueBetween(3, 2 + intervals));
    }

    @ParameterizedTest
    @CsvSource({"connection, 7", "refusal, 7", "timeout, 2"})
    void anyResponseLetsAllWaitingCallsLogIn(String outcome, int expectedLogins) throws Exception {
        Connector connector = new Connector(Duration.ZERO, Duration.ofMinutes(10));
        timesOut(connector, 5);
        await().until(() -> logins.get() == 2);
        answers.add(() -> switch (outcome) {
            case "refusal" -> throw new SQLException("wrong password");
            case "timeout" -> throw new SQLException(new SocketTimeoutException());
            default -> connection();
        });
        await().until(() -> outcome.equals("connection") ? !closed.isEmpty() : answers.isEmpty());
        List<FutureTask<Connection>> calls = Stream.generate(() -> new FutureTask<>(
                        () -> connect(connector, Duration.ofSeconds(2).toNanos())))
                .limit(5)
                .toList();
        calls.forEach(call -> new Thread(call).start());
        for (FutureTask<Connection> call : calls) {
            assertThatThrownBy(call::get).hasCauseInstanceOf(Connector.Timeout.class);
        }
        assertThat(logins).hasValue(expectedLogins);
    }
}
