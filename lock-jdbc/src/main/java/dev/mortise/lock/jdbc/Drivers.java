package dev.mortise.lock.jdbc;

import java.sql.Connection;
import java.sql.Driver;
import java.sql.SQLException;
import java.util.Iterator;
import java.util.ServiceConfigurationError;
import java.util.ServiceLoader;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Finds JDBC drivers, and reaches their own connections. */
final class Drivers {
    private Drivers() {}

    /**
     * The driver of this database. Not by DriverManager, which finds drivers of the class path only, not those of a
     * plug-in or a web application; and by the names of the classes first, so that no other driver is initialized.
     */
    static Driver find(String classes, String url, String database, String artifact) throws Refusal {
        Iterator<ServiceLoader.Provider<Driver>> drivers =
                ServiceLoader.load(Driver.class, Drivers.class.getClassLoader()).stream()
                        .iterator();
        Throwable broken = null;
        while (true) {
            try {
                if (!drivers.hasNext()) {
                    break;
                }
                ServiceLoader.Provider<Driver> provider = drivers.next();
                if (!provider.type().getName().startsWith(classes)) {
                    continue;
                }
                Driver driver = provider.get();
                if (driver.acceptsURL(url)) {
                    return driver;
                }
            } catch (SQLException | LinkageError | ServiceConfigurationError e) {
                // Another one than ours, as a rule.
                broken = e;
            }
        }
        throw new Refusal(
                "no JDBC driver for " + database + " was found"
                        + (broken == null ? "" : ", and one cannot be loaded: " + broken),
                "add " + artifact + " to the class path",
                broken);
    }

    /** The driver's own connection behind any wrappers, or null. Drivers are known only at run time, so by name. */
    static @Nullable Object unwrap(Connection connection, String type) {
        try {
            return connection.unwrap(Class.forName(type, false, Drivers.class.getClassLoader()));
        } catch (ClassNotFoundException | SQLException e) {
            return null;
        }
    }

    /** Calls a method of the driver's public API that takes only ints. Returns null if this is another driver. */
    static @Nullable Object call(Connection connection, String type, String method, Integer... arguments) {
        Object own = unwrap(connection, type);
        Class<?>[] types = Stream.of(arguments).map(any -> int.class).toArray(Class<?>[]::new);
        try {
            return own == null
                    ? null
                    : Class.forName(type, false, Drivers.class.getClassLoader())
                            .getMethod(method, types)
                            .invoke(own, (Object[]) arguments);
        } catch (ReflectiveOperationException e) {
            return null;
        }
    }
}
