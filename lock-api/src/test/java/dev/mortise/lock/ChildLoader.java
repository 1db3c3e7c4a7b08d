package dev.mortise.lock;

import java.io.File;
import java.io.IOException;
import java.lang.reflect.Constructor;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ForkJoinPool;
import org.junit.jupiter.api.function.ThrowingConsumer;

/**
 * Loads Mortise and its tests a second time, below the system class loader, as Spring Boot's executable jar does. Only
 * this loader finds the resources in its folder.
 */
public final class ChildLoader extends URLClassLoader {
    public ChildLoader(Path resources) throws IOException {
        super(classPathWith(resources), ClassLoader.getSystemClassLoader());
    }

    private static URL[] classPathWith(Path resources) throws IOException {
        List<URL> urls = new ArrayList<>(List.of(resources.toUri().toURL()));
        for (String entry : ChildJvm.CLASS_PATH.split(File.pathSeparator, -1)) {
            urls.add(Path.of(entry).toUri().toURL());
        }
        return urls.toArray(URL[]::new);
    }

    @Override
    protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
        if (!name.startsWith("dev.mortise.")) {
            return super.loadClass(name, resolve);
        }
        synchronized (getClassLoadingLock(name)) {
            Class<?> known = findLoadedClass(name);
            return known != null ? known : findClass(name);
        }
    }

    /** Runs this loader's copy of the program, with this loader as the context class loader. */
    @SuppressWarnings("unchecked") // The copy implements the same interface.
    public void run(Class<? extends ThrowingConsumer<String>> program, String argument) throws Throwable {
        Constructor<?> copy = loadClass(program.getName()).getDeclaredConstructor();
        copy.setAccessible(true);
        ClassLoader before = Thread.currentThread().getContextClassLoader();
        Thread.currentThread().setContextClassLoader(this);
        try {
            ((ThrowingConsumer<String>) copy.newInstance()).accept(argument);
        } finally {
            Thread.currentThread().setContextClassLoader(before);
        }
    }

    /** Runs the task on a thread of the common pool. A wait for the pool's own future could run it on the caller's. */
    public static <T> T onCommonPool(Callable<T> task) {
        CompletableFuture<T> result = new CompletableFuture<>();
        ForkJoinPool.commonPool().execute(() -> {
            try {
                result.complete(task.call());
            } catch (Throwable e) {
                result.completeExceptionally(e);
            }
        });
        return result.join();
    }
}
