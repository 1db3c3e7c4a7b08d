package dev.mortise.lock.redis;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.BackendProvider;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.StoreUri;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Map;

/**
 * Opens backends whose waiters do not poll, so that a poll cannot hide a lost notification. The interval is a constant of
 * {@link Subscriber}, so this loader defines a second copy of the package, in which the constant is one hour.
 */
final class WithoutPolling extends ClassLoader {
    private static final long POLL_MILLIS = 2500;
    private static final WithoutPolling LOADER = new WithoutPolling();

    private WithoutPolling() {
        super(RedisProvider.class.getClassLoader());
    }

    static LockBackend connect(int port, Duration callTimeout) throws ReflectiveOperationException {
        return LOADER.loadClass(RedisProvider.class.getName())
                .asSubclass(BackendProvider.class)
                .getConstructor()
                .newInstance()
                .open(
                        StoreUri.parse("redis://127.0.0.1:" + port, Map.of()),
                        BackendContext.of(System::nanoTime, callTimeout));
    }

    @Override
    protected synchronized Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
        if (!name.startsWith(RedisProvider.class.getPackageName() + ".")) {
            return super.loadClass(name, resolve);
        }
        Class<?> loaded = findLoadedClass(name);
        if (loaded != null) {
            return loaded;
        }
        try (InputStream in = getResourceAsStream(name.replace('.', '/') + ".class")) {
            byte[] code = in.readAllBytes();
            if (name.equals(Subscriber.class.getName())) {
                String text = new String(code, ISO_8859_1);
                assertThat(text).as("the constant of Subscriber.POLL").containsOnlyOnce(constant(POLL_MILLIS));
                code = text.replace(constant(POLL_MILLIS), constant(3_600_000)).getBytes(ISO_8859_1);
            }
            return defineClass(name, code, 0, code.length);
        } catch (IOException e) {
            throw new ClassNotFoundException(name, e);
        }
    }

    /** The entry for a long in a class file's constant pool: the tag 5 and eight bytes. */
    private static String constant(long value) {
        return new String(ByteBuffer.allocate(9).put((byte) 5).putLong(value).array(), ISO_8859_1);
    }
}
