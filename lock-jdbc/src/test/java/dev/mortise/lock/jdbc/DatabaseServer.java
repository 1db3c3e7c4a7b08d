package dev.mortise.lock.jdbc;

/** A test's own server, which can be killed and restarted on the same port. */
interface DatabaseServer extends AutoCloseable {
    int port();

    /** Sends the signal STOP or CONT to the server's processes. */
    void signal(String name);

    /** Kills the server at once. What it has written stays on the disk. */
    void kill();

    /** Restarts the server after {@link #kill}, and returns when it accepts connections. */
    void start();

    @Override
    void close();
}
