package dev.mortise.lock.redis.internal.connection;

import dev.mortise.lock.LockStoreException;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.Properties;
import org.jspecify.annotations.Nullable;

/** Refuses a Jedis that this module does not support. It must not refer to Jedis classes, which may be missing. */
public final class JedisVersion {
    private JedisVersion() {}

    /** Throws if the version of Jedis is unsupported. Accepts a repackaged Jedis that does not state its version. */
    public static void require(String store) {
        String version = version();
        if (version != null && !version.matches("[678]\\..*")) {
            throw LockStoreException.permanentFailure(
                    store,
                    "open: Jedis " + version + " is not supported",
                    "use redis.clients:jedis 6.0 to 8.x",
                    false,
                    null);
        }
    }

    private static @Nullable String version() {
        for (String file :
                List.of("/redis/clients/jedis/pom.properties", "/META-INF/maven/redis.clients/jedis/pom.properties")) {
            try (InputStream in = JedisVersion.class.getResourceAsStream(file)) {
                if (in != null) {
                    Properties properties = new Properties();
                    properties.load(in);
                    return properties.getProperty("version");
                }
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
        return null;
    }
}
