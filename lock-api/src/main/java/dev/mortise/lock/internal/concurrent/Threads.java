package dev.mortise.lock.internal.concurrent;

import java.util.Objects;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/** Creates the library's threads. All are daemons, so an unclosed client never keeps a JVM alive. */
public final class Threads {
    private Threads() {}

    /** Returns a thread that has not been started. */
    public static Thread daemon(String name, Runnable task) {
        return prepared(new Thread(task, name));
    }

    /** As {@link #daemon}, but the thread inherits no thread-local state, such as a tenant. */
    public static Thread isolated(String name, Runnable task) {
        return prepared(new Thread(null, task, name, 0, false));
    }

    private static Thread prepared(Thread thread) {
        thread.setDaemon(true);
        setLoader(thread);
        return thread;
    }

    /** Gives the thread the current thread's {@link #loader}. */
    public static void setLoader(Thread thread) {
        setLoader(thread, loader());
    }

    public static void setLoader(Thread thread, @Nullable ClassLoader loader) {
        if (!Objects.equals(loader, thread.getContextClassLoader())) {
            thread.setContextClassLoader(loader);
        }
    }

    /**
     * The current thread's context class loader, or Mortise's own if that is a descendant of it. The common pool's
     * threads have the system class loader, which does not see into Spring Boot's jar or a WAR.
     */
    public static @Nullable ClassLoader loader() {
        ClassLoader current = Thread.currentThread().getContextClassLoader();
        ClassLoader own = Threads.class.getClassLoader();
        ClassLoader ancestor = own;
        while (ancestor != null && !ancestor.equals(current)) {
            ancestor = ancestor.getParent();
        }
        return Objects.equals(ancestor, current) ? own : current;
    }

    public static Thread start(String name, Runnable task) {
        Thread thread = daemon(name, task);
        thread.start();
        return thread;
    }

    /** Names its threads {@code name-1}, {@code name-2} and so on. They serve all callers, so they are isolated. */
    public static ThreadFactory factory(String name) {
        AtomicInteger number = new AtomicInteger();
        return task -> isolated(name + "-" + number.incrementAndGet(), task);
    }

    /** A pool that never queues a task. Its threads end after ten idle seconds. */
    public static ExecutorService cachedPool(String name) {
        return new ThreadPoolExecutor(
                0, Integer.MAX_VALUE, 10, TimeUnit.SECONDS, new SynchronousQueue<>(), factory(name));
    }
}
