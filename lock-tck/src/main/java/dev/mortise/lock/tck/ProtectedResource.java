package dev.mortise.lock.tck;

import java.util.OptionalLong;

/**
 * The resource that the locks protect in tests with client processes: one number per lock, guarded by a fencing token.
 * It rejects any access whose token is smaller than the largest seen for that lock. Reads raise the largest token, as
 * writes do. The check and the access must be one atomic step across all processes. Must be thread-safe.
 *
 * <p>Each client process of the TCK opens its own instance from {@link Store#resource()}.
 */
public interface ProtectedResource extends AutoCloseable {

    /**
     * Reads this lock's number, which is 0 before the first write.
     *
     * @param token the token of the reader's lease
     * @return the number, or empty if the token was rejected
     * @throws Exception if the resource did not respond; it may or may not have recorded the token
     */
    OptionalLong read(String name, long token) throws Exception;

    /**
     * Replaces this lock's number.
     *
     * @param token the token of the writer's lease
     * @param value a positive number, written only once for this lock
     * @return whether the write was accepted
     * @throws Exception if the resource did not respond; the value may or may not have been written
     */
    boolean write(String name, long token, long value) throws Exception;

    @Override
    default void close() throws Exception {}

    /**
     * Tells a client process how to open the resource.
     *
     * @param type a public class on the test class path, with a public constructor that takes a string
     * @param argument the constructor's argument, such as a URL or a file. Other users of this machine can read it
     */
    record Reference(Class<? extends ProtectedResource> type, String argument) {}
}
