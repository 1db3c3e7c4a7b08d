package dev.mortise.lock.jdbc;

import dev.mortise.lock.tck.testing.ServerProcess;
import java.io.IOException;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;

/** A database server that the tests run as a process, and administer with SQL. */
public abstract class ManagedServer implements DatabaseServer {
    final ServerProcess process;

    ManagedServer(ServerProcess process) {
        this.process = process;
    }

    /** Returns the command for one attempt to start the server. */
    abstract ProcessBuilder command(int attempt) throws IOException;

    /** Whether this server, and not another one on its port, accepts connections. */
    abstract boolean answers() throws IOException, SQLException;

    /** Opens a connection with all privileges. */
    abstract Connection connect() throws SQLException;

    /** Starts the server on its previous port, and returns when it accepts connections. */
    @Override
    public final void start() {
        process.start(this::command, this::answers);
    }

    public final void sql(String... statements) {
        try (Connection connection = connect();
                Statement statement = connection.createStatement()) {
            for (String each : statements) {
                statement.execute(each);
            }
        } catch (SQLException e) {
            throw new AssertionError(e);
        }
    }

    /** Returns the first column of the first row, or null if the query has no row. */
    public final String text(String query) {
        try (Connection connection = connect()) {
            return text(connection, query);
        } catch (SQLException e) {
            throw new AssertionError(e);
        }
    }

    static String text(Connection connection, String query) throws SQLException {
        try (Statement statement = connection.createStatement();
                ResultSet rows = statement.executeQuery(query)) {
            return rows.next() ? rows.getString(1) : null;
        }
    }

    /** Returns every row of the query, with each column as text. */
    public final List<List<String>> rows(String query) {
        try (Connection connection = connect();
                Statement statement = connection.createStatement();
                ResultSet rows = statement.executeQuery(query)) {
            List<List<String>> all = new ArrayList<>();
            while (rows.next()) {
                List<String> row = new ArrayList<>();
                for (int i = 1; i <= rows.getMetaData().getColumnCount(); i++) {
                    row.add(rows.getString(i));
                }
                all.add(row);
            }
            return all;
        } catch (SQLException e) {
            throw new AssertionError(e);
        }
    }

    @Override
    public final void signal(String name) {
        process.signal(name);
    }

    @Override
    public final void kill() {
        process.kill();
    }

    @Override
    public final void close() {
        process.close();
    }
}
