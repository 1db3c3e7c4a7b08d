package dev.mortise.lock.jdbc.internal.mysql;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.jdbc.internal.connection.Session;
import dev.mortise.lock.jdbc.internal.sql.StalledCommits;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.Statement;
import java.sql.Types;
import java.util.List;
import org.h2.tools.SimpleResultSet;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class InnoDbStalledCommitsTest {
    /** Sessions 1 and 2 are abandoned. The process list has session 1 and one other, both in the same state. */
    @ParameterizedTest
    @CsvSource({
        "3, Query,       Commit,   0, true",
        "3, Execute,     Waiting for semi-sync ACK from slave, 0, true",
        "2, Query,       Update,   2, true",
        "2, Killed,      Updating, 9, true",
        "2, Query,       Update,   1, false",
        "3, Query,       Sending data, 9, false",
        "2, Query,       User sleep, 9, false",
        "2, Query,       User lock,  9, false",
        "2, Sleep,       ,         9, false",
        "2, Binlog Dump, ,         9, false"
    })
    void aCommitOrTwoStuckStatementsRefuseASession(
            long other, String command, String state, long seconds, boolean refused) {
        SimpleResultSet list = new SimpleResultSet();
        List.of("Id", "Command", "State", "Time").forEach(column -> list.addColumn(column, Types.VARCHAR, 0, 0));
        list.addRow(1L, command, state, seconds);
        list.addRow(other, command, state, seconds);
        Session session = returning(Session.class, returning(Connection.class, returning(Statement.class, list)));
        InnoDbStalledCommits guard = new InnoDbStalledCommits(true);
        guard.abandoned(1);
        guard.abandoned(2);
        if (refused) {
            assertThatThrownBy(() -> guard.afterLogin(session)).isInstanceOf(StalledCommits.Stalled.class);
        } else {
            assertThatCode(() -> guard.afterLogin(session)).doesNotThrowAnyException();
        }
    }

    private static <T> T returning(Class<T> type, Object result) {
        return type.cast(Proxy.newProxyInstance(
                type.getClassLoader(), new Class<?>[] {type}, (self, method, arguments) -> result));
    }
}
