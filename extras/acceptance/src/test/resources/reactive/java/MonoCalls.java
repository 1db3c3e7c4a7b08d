package org.example;

import dev.mortise.lock.spring.Locked;
import dev.mortise.lock.spring.ReactiveLease;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.resilience.annotation.Retryable;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.stereotype.Component;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import reactor.core.publisher.Mono;

@Component("mono")
public class MonoCalls implements Calls {
    private final List<Long> tokens = new CopyOnWriteArrayList<>();

    @Override
    @Locked(name = "work", key = "#key")
    public <T> Mono<T> plain(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Locked(name = "work", key = "#key", patience = "0")
    public <T> Mono<T> impatient(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Locked(name = "work", key = "#key", ifBusy = Locked.IfBusy.SKIP)
    public <T> Mono<T> skipping(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Locked(name = "work", key = "#key")
    @Transactional
    public <T> Mono<T> write(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Locked(name = "work", key = "#key")
    @Transactional(propagation = Propagation.REQUIRES_NEW)
    public <T> Mono<T> writeAlone(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Locked(name = "work", key = "#key")
    @Transactional("blocking")
    public <T> Mono<T> writeBlocking(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Locked(name = "shared", key = "#key", mode = Locked.Mode.READ)
    public <T> Mono<T> read(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Locked(name = "limited", key = "#key", permits = 2)
    public <T> Mono<T> limited(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Locked(name = "event", key = "#key", onceFor = "1h")
    @Transactional
    public <T> Mono<T> once(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Locked(name = "work", key = "#key")
    @Retryable(delay = 1)
    @Transactional
    public <T> Mono<T> retried(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Locked(name = "work", key = "#key")
    @Cacheable(cacheNames = "results", key = "#key")
    public <T> Mono<T> cached(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Transactional
    public <T> Mono<T> inTransaction(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Retryable(delay = 1)
    public <T> Mono<T> retriedWithoutLock(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Locked(name = "work", key = "#key", fenced = true)
    @Transactional
    public <T> Mono<T> fenced(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Locked(name = "work", key = "#key", fenced = true)
    @Transactional(propagation = Propagation.REQUIRES_NEW)
    public <T> Mono<T> fencedAlone(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Locked(name = "work", key = "#key", holdAtMost = "1s")
    @Transactional
    public <T> Mono<T> brief(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Locked(name = "work", key = "#key", holdAtMost = "1s", fenced = true)
    @Transactional
    public <T> Mono<T> briefAndFenced(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Locked(name = "work", key = "#key")
    @Transactional(readOnly = true)
    public <T> Mono<T> readOnly(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Transactional(propagation = Propagation.REQUIRES_NEW)
    public <T> Mono<T> inNewTransaction(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Transactional(readOnly = true)
    public <T> Mono<T> inReadOnlyTransaction(String key, Mono<T> work) {
        return work;
    }

    @Override
    @Retryable(delay = 1)
    @Transactional
    public <T> Mono<T> inRetriedTransaction(String key, Mono<T> work) {
        return work;
    }

    @Scheduled(fixedDelay = 500)
    @Locked(name = "scheduled-mono", ifBusy = Locked.IfBusy.SKIP)
    public Mono<Void> scheduled() {
        return ReactiveLease.get().doOnNext(lease -> tokens.add(lease.token())).then();
    }

    @Override
    public List<Long> scheduledTokens() {
        return List.copyOf(tokens);
    }
}
