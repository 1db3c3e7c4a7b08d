package dev.mortise.lock.tck;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Thorough;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests the kit's entry point for locks that are not backends. The example tests real locks without optional methods. */
@Thorough
class PlainLockTest {
    private enum Variant {
        COMPLETE,
        MINIMAL,
        CONSTANT_TOKEN,
        EXTEND_WITHOUT_OWNER
    }

    /** A lock in memory. Like many libraries, it throws if another thread or a former holder unlocks. */
    private static final class MemoryLock implements PlainLock {
        private record Row(Thread owner, long until) {}

        private final Map<String, Row> rows = new HashMap<>();
        private final Variant variant;
        private long tokens;

        MemoryLock(Variant variant) {
            this.variant = variant;
        }

        private Optional<Thread> owner(String name) {
            return Optional.ofNullable(rows.get(name))
                    .filter(row -> row.until - System.nanoTime() > 0)
                    .map(Row::owner);
        }

        private void take(String name, Duration ttl) {
            rows.put(name, new Row(Thread.currentThread(), System.nanoTime() + ttl.toNanos()));
        }

        private synchronized void unlock(String name) {
            if (owner(name).orElse(null) != Thread.currentThread()) {
                throw new IllegalMonitorStateException();
            }
            rows.remove(name);
        }

        private synchronized boolean extend(String name, Duration ttl) {
            boolean held = owner(name)
                    .filter(owner -> owner == Thread.currentThread() || variant == Variant.EXTEND_WITHOUT_OWNER)
                    .isPresent();
            if (held) {
                rows.put(name, new Row(rows.get(name).owner, System.nanoTime() + ttl.toNanos()));
            }
            return held;
        }

        @Override
        public synchronized Optional<Handle> tryLock(String name, Duration ttl) {
            if (owner(name).isPresent()) {
                return Optional.empty();
            }
            take(name, ttl);
            if (variant == Variant.MINIMAL) {
                return Optional.of(() -> unlock(name));
            }
            long token = variant == Variant.CONSTANT_TOKEN ? 1 : ++tokens;
            return Optional.of(new Handle() {
                @Override
                public void unlock() {
                    MemoryLock.this.unlock(name);
                }

                @Override
                public boolean extend(Duration ttl) {
                    return MemoryLock.this.extend(name, ttl);
                }

                @Override
                public OptionalLong token() {
                    return OptionalLong.of(token);
                }
            });
        }

        @Override
        public Duration shortestTtl() {
            return Duration.ofMillis(100);
        }

        @Override
        public Duration expiryLag() {
            return Duration.ZERO;
        }
    }

    @TempDir
    private Path folder;

    private static TckRun run(Variant variant) {
        MemoryLock lock = new MemoryLock(variant);
        return TckRun.of("memory", () -> lock).scenarios(0);
    }

    @Test
    void completeLockIsTestedForExtensionAndTokens() throws Exception {
        TckRun.Result result = run(Variant.COMPLETE).run();
        assertThat(result.broken()).isEmpty();
        assertThat(result.held()).contains("1.1", "2.1", "2.3", "3.7", "5.2", "5.6", "5.7");
        assertThat(result.notTested()).containsOnlyKeys("3.10", "7.16");
        assertThat(result.overview()).noneMatch(line -> line.startsWith("limit") || line.startsWith("stakes"));
    }

    @Test
    void lockWithoutTokenPassesNoTokenRuleAndShowsALostUpdate() throws Exception {
        TckRun.Result result = run(Variant.MINIMAL).report(folder).run();
        assertThat(result.broken()).isEmpty();
        assertThat(result.held()).noneMatch(rule -> rule.startsWith("5."));
        assertThat(result.notTested())
                .containsEntry("5.6", "the lock has no fencing token")
                .containsEntry("3.7", "the adapter has no extend");
        String sentinel = Long.toString(Long.MAX_VALUE).substring(13);
        assertThat(Files.readString(folder.resolve("report.html")))
                .contains("A limit of this lock", "overwrote that update")
                .doesNotContain("What the backend declares", sentinel);
        assertThat(Files.readString(folder.resolve("report.json")))
                .contains("\"verdict\": \"passed\"", "\"complete\": true", "CLIENT_PAUSED")
                .doesNotContain("\"token\"");
    }

    /** As the registries of Spring Integration, which lock a local mutex first. */
    @Test
    void aClientMayRefuseItsOwnSecondThread() throws Exception {
        MemoryLock store = new MemoryLock(Variant.MINIMAL);
        TckRun.Result result = TckRun.of("local mutex", () -> new PlainLock() {
                    private final Set<String> open = ConcurrentHashMap.newKeySet();

                    @Override
                    public Optional<Handle> tryLock(String name, Duration ttl) {
                        Optional<Handle> handle = open.contains(name) ? Optional.empty() : store.tryLock(name, ttl);
                        handle.ifPresent(unused -> open.add(name));
                        return handle.map(inner -> () -> {
                            open.remove(name);
                            inner.unlock();
                        });
                    }

                    @Override
                    public Duration shortestTtl() {
                        return store.shortestTtl();
                    }

                    @Override
                    public Duration expiryLag() {
                        return Duration.ZERO;
                    }
                })
                .scenarios(20)
                .run();
        assertThat(result.broken()).isEmpty();
    }

    @Test
    void findingIsPrintedAtOnceOnTheThreadOfTheRun() throws Exception {
        Thread own = Thread.currentThread();
        List<String> lines = new ArrayList<>();
        TckRun.Result result = run(Variant.EXTEND_WITHOUT_OWNER)
                .replay("late renewal")
                .progress(line -> lines.add(Thread.currentThread() == own ? line : "another thread"))
                .run();
        assertThat(result.broken().keySet()).startsWith("2.3");
        assertThat(result.broken().get("2.3")).containsPattern("\n!.*renew a #0 yes");
        assertThat(lines).doesNotContain("another thread").first().asString().contains("found: rule 2.3");
    }

    @Test
    void repeatedTokenIsFound() throws Exception {
        TckRun.Result result = run(Variant.CONSTANT_TOKEN).run();
        assertThat(result.broken()).containsKey("5.1");
        assertThat(result.notTested().get("3.9")).contains("must be fixed first");
    }

    @Test
    void adapterThatWaitsIsRefused() {
        Semaphore only = new Semaphore(1);
        PlainLock waiting = (name, ttl) -> {
            only.acquire();
            return Optional.of(only::release);
        };
        assertThatThrownBy(() -> TckRun.of("mine", () -> waiting).run()).hasMessageContaining("return empty at once");
    }

    @Test
    void adapterThatCannotLockFailsAtOnce() {
        assertThatThrownBy(() -> TckRun.of("mine", () -> (name, ttl) -> null).run())
                .hasMessageContainingAll("tryLock", "returned null");
        assertThatThrownBy(() ->
                        TckRun.of("mine", () -> (name, ttl) -> Optional.empty()).run())
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining("mine: tryLock returned empty");
        assertThatThrownBy(() -> TckRun.of("mine", () -> {
                            throw new IOException("refused");
                        })
                        .run())
                .isInstanceOf(LockStoreException.class)
                .hasMessageContainingAll("mine", "refused");
    }
}
