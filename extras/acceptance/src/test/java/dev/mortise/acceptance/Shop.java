package dev.mortise.acceptance;

import static org.awaitility.Awaitility.await;

import dev.mortise.lock.jdbc.ManagedServer;
import dev.mortise.lock.jdbc.MariaDbServer;
import dev.mortise.lock.jdbc.PostgresServer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** A database of {@code ShopApplication}, with the user {@code app}, and the instances that use it. */
final class Shop implements AutoCloseable {
    final ManagedServer server;
    final String url;

    private final Path jar;
    private final List<RunningJar> instances = new ArrayList<>();

    Shop(Path jar, String database) throws SQLException {
        this.jar = jar;
        if (database.equals("postgresql")) {
            PostgresServer postgres = new PostgresServer();
            postgres.sql("CREATE USER app PASSWORD 'secret'", "CREATE DATABASE app OWNER app");
            server = postgres;
            url = postgres.url("app");
        } else {
            MariaDbServer mariaDb = database.equals("mysql")
                    ? MariaDbServer.mySql(Map.of(), "--performance-schema=ON")
                    : new MariaDbServer();
            mariaDb.sql("CREATE DATABASE app", "CREATE USER app IDENTIFIED BY 'secret'", "GRANT ALL ON app.* TO app");
            server = mariaDb;
            url = "jdbc:mariadb://127.0.0.1:" + mariaDb.port() + "/app?sslMode=disable&allowPublicKeyRetrieval=true";
        }
        try (Connection connection = connect();
                Statement statement = connection.createStatement()) {
            statement.execute("CREATE TABLE payment (id INT)");
            statement.execute("CREATE TABLE account (id INT PRIMARY KEY, balance INT)");
            statement.execute("INSERT INTO account VALUES (42, 0), (43, 0), (44, 0)");
        }
    }

    static Path build(Path folder, String... stores) throws Exception {
        return new OutsideBuild(folder)
                .fatJar(
                        OutsideBuild.BOOT,
                        "ShopApplication",
                        Files.readString(Path.of("src/test/resources/ShopApplication.java")),
                        Stream.concat(
                                        Stream.of(stores).map(store -> "dev.mortise:lock-" + store),
                                        Stream.of(
                                                "org.springframework.boot:spring-boot-starter-jdbc",
                                                "org.mariadb.jdbc:mariadb-java-client"))
                                .toList());
    }

    RunningJar start(String... settings) {
        RunningJar instance = new RunningJar();
        instances.add(instance);
        instance.start(
                jar,
                Stream.concat(
                                Stream.of(settings),
                                Stream.of(
                                        "--spring.datasource.url=" + url,
                                        "--spring.datasource.username=app",
                                        "--spring.datasource.password=secret"))
                        .toArray(String[]::new));
        return instance;
    }

    /** Sends a request that hangs, and returns when it does. */
    static void hang(RunningJar instance, String path, String where) {
        var _ = instance.send(path);
        await().atMost(Duration.ofSeconds(60)).until(() -> instance.log().contains("hanging " + where));
    }

    Connection connect() throws SQLException {
        return DriverManager.getConnection(url, "app", "secret");
    }

    /** The first column of the query's rows, as the application's user sees them. */
    List<String> column(String query) throws SQLException {
        try (Connection connection = connect();
                Statement statement = connection.createStatement();
                ResultSet rows = statement.executeQuery(query)) {
            List<String> values = new ArrayList<>();
            while (rows.next()) {
                values.add(rows.getString(1));
            }
            return values;
        }
    }

    @Override
    public void close() {
        instances.forEach(RunningJar::close);
        server.close();
    }
}
