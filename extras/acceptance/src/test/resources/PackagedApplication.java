package org.example.packaged;

import dev.mortise.lock.Election;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import java.time.Duration;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.LinkedBlockingQueue;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.core.io.ClassPathResource;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** {@code ExecutableJarTest} builds this file, and drives it over HTTP. */
@SpringBootApplication
@RestController
public class PackagedApplication {
    private final LockClient locks;
    private Lease kept;

    PackagedApplication(LockClient locks) {
        this.locks = locks;
        onCommonPool(() -> locks.lock("first").acquire().release());
    }

    public static void main(String[] args) {
        SpringApplication.run(PackagedApplication.class, args);
    }

    @GetMapping("/async")
    public String async() throws InterruptedException {
        Lease previous = locks.lock("async").acquire();
        CompletableFuture<String> result =
                locks.lock("async").callAsync(lease -> CompletableFuture.completedFuture(lookUp()));
        onCommonPool(previous::release);
        return result.join();
    }

    @GetMapping("/loss")
    public String loss() throws InterruptedException {
        CompletableFuture<String> result = new CompletableFuture<>();
        try (Lease lease = locks.lock("loss").holdFor(Duration.ofSeconds(2)).acquire()) {
            lease.onLoss(loss -> result.complete(lookUp()));
            return result.join();
        }
    }

    @GetMapping("/second-term")
    public String secondTerm() throws InterruptedException {
        BlockingQueue<String> terms = new LinkedBlockingQueue<>();
        try (Election election = locks.lock("leader").elect(lease -> terms.add(lookUp()))) {
            terms.take();
            return terms.take();
        }
    }

    @GetMapping("/keep")
    public synchronized String keep() throws InterruptedException {
        kept = locks.lock("kept").withLease(Duration.ofSeconds(10)).acquire();
        return "held";
    }

    @GetMapping("/kept")
    public synchronized String kept() {
        return kept.isHeld() ? "held" : "lost";
    }

    @ExceptionHandler
    public String failed(RuntimeException e) {
        return e.toString();
    }

    private static String lookUp() {
        return new ClassPathResource("db.crt").exists() ? "found" : "missing";
    }

    private static void onCommonPool(Callable<?> task) {
        CompletableFuture<Object> done = new CompletableFuture<>();
        ForkJoinPool.commonPool().execute(() -> {
            try {
                done.complete(task.call());
            } catch (Exception e) {
                done.completeExceptionally(e);
            }
        });
        done.join();
    }
}
