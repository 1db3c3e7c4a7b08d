package dev.mortise.lock;

import static dev.mortise.lock.ChildLoader.onCommonPool;
import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.internal.concurrent.Threads;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.function.ThrowingConsumer;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** The context class loader of Mortise's threads, when a thread of the common pool has caused them to start. */
@Timeout(60)
@ExtendWith(QuietLog.class)
class ContextLoaderTest {
    private static final String RESOURCE = "only-in-the-application.txt";

    enum Place {
        ASYNC_BODY {
            @Override
            ClassLoader loader(LockClient locks) throws InterruptedException {
                Lease previous = locks.lock("n").acquire();
                CompletableFuture<ClassLoader> seen =
                        locks.lock("n").callAsync(lease -> CompletableFuture.completedFuture(contextLoader()));
                assertThat(onCommonPool(previous::release)).isTrue();
                return seen.join();
            }
        },
        LOSS_CALLBACK {
            @Override
            ClassLoader loader(LockClient locks) throws InterruptedException {
                takeFirstLockOnCommonPool(locks);
                CompletableFuture<ClassLoader> seen = new CompletableFuture<>();
                try (Lease lease =
                        locks.lock("n").holdFor(Duration.ofSeconds(1)).acquire()) {
                    lease.onLoss(loss -> seen.complete(contextLoader()));
                    return seen.join();
                }
            }
        },
        LATER_TERM {
            @Override
            ClassLoader loader(LockClient locks) throws InterruptedException {
                takeFirstLockOnCommonPool(locks);
                BlockingQueue<ClassLoader> terms = new LinkedBlockingQueue<>();
                Lease previous = locks.lock("n").acquire();
                try (Election election = locks.lock("n").elect(lease -> terms.add(contextLoader()))) {
                    assertThat(onCommonPool(previous::release)).isTrue();
                    terms.take();
                    return terms.take();
                }
            }
        },
        /** The stores call their drivers on such threads. */
        ISOLATED_THREAD {
            @Override
            ClassLoader loader(LockClient locks) {
                return onCommonPool(() -> Threads.isolated("unstarted", () -> {}))
                        .getContextClassLoader();
            }
        };

        abstract ClassLoader loader(LockClient locks) throws InterruptedException;

        ClassLoader loader() throws InterruptedException {
            try (LockClient locks = LockClient.builder(new InMemoryBackend()).build()) {
                return loader(locks);
            }
        }

        static void takeFirstLockOnCommonPool(LockClient locks) {
            assertThat(onCommonPool(() -> locks.lock("first").acquire().release()))
                    .isTrue();
        }

        static ClassLoader contextLoader() {
            return Thread.currentThread().getContextClassLoader();
        }
    }

    static final class Application implements ThrowingConsumer<String> {
        @Override
        public void accept(String place) throws InterruptedException {
            assertThat(Place.valueOf(place).loader().getResource(RESOURCE)).isNotNull();
        }
    }

    @ParameterizedTest
    @EnumSource
    void aPackagedApplicationFindsItsResources(Place place, @TempDir Path resources) throws Throwable {
        Files.createFile(resources.resolve(RESOURCE));
        try (ChildLoader packaged = new ChildLoader(resources)) {
            packaged.run(Application.class, place.name());
        }
    }

    @ParameterizedTest
    @EnumSource
    void aFlatClassPathKeepsTheSystemLoader(Place place) throws InterruptedException {
        assertThat(place.loader()).isSameAs(ClassLoader.getSystemClassLoader());
    }

    /** An application can lie below Mortise, as with DevTools, or beside it, as a plug-in does. */
    @Test
    void aLoaderThatIsNoAncestorOfMortisesIsPassedOn() throws Exception {
        ClassLoader before = Place.contextLoader();
        for (ClassLoader parent : List.of(before, ClassLoader.getPlatformClassLoader())) {
            try (URLClassLoader application = new URLClassLoader(new URL[0], parent)) {
                Thread.currentThread().setContextClassLoader(application);
                assertThat(Threads.daemon("unstarted", () -> {}).getContextClassLoader())
                        .isSameAs(application);
                assertThat(Threads.isolated("unstarted", () -> {}).getContextClassLoader())
                        .isSameAs(application);
            } finally {
                Thread.currentThread().setContextClassLoader(before);
            }
        }
    }
}
