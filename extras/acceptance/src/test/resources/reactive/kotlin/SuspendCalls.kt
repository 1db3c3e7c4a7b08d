package org.example

import dev.mortise.lock.spring.Locked
import dev.mortise.lock.spring.ReactiveLease
import java.util.concurrent.CopyOnWriteArrayList
import kotlinx.coroutines.Dispatchers.Unconfined
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.awaitSingleOrNull
import kotlinx.coroutines.reactor.mono
import org.springframework.cache.annotation.Cacheable
import org.springframework.resilience.annotation.Retryable
import org.springframework.scheduling.annotation.Scheduled
import org.springframework.stereotype.Component
import org.springframework.transaction.annotation.Propagation
import org.springframework.transaction.annotation.Transactional
import reactor.core.publisher.Mono

@Component
class SuspendFunctions {
    val tokens: MutableList<Long> = CopyOnWriteArrayList()

    @Locked(name = "work", key = "#key")
    suspend fun <T : Any> plain(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Locked(name = "work", key = "#key", patience = "0")
    suspend fun <T : Any> impatient(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Locked(name = "work", key = "#key", ifBusy = Locked.IfBusy.SKIP)
    suspend fun <T : Any> skipping(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Locked(name = "work", key = "#key")
    @Transactional
    suspend fun <T : Any> write(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Locked(name = "work", key = "#key")
    @Transactional(propagation = Propagation.REQUIRES_NEW)
    suspend fun <T : Any> writeAlone(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Locked(name = "work", key = "#key")
    @Transactional("blocking")
    suspend fun <T : Any> writeBlocking(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Locked(name = "shared", key = "#key", mode = Locked.Mode.READ)
    suspend fun <T : Any> read(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Locked(name = "limited", key = "#key", permits = 2)
    suspend fun <T : Any> limited(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Locked(name = "event", key = "#key", onceFor = "1h")
    @Transactional
    suspend fun <T : Any> once(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Locked(name = "work", key = "#key")
    @Retryable(delay = 1)
    @Transactional
    suspend fun <T : Any> retried(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Locked(name = "work", key = "#key")
    @Cacheable(cacheNames = ["results"], key = "#key")
    suspend fun <T : Any> cached(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Transactional
    suspend fun <T : Any> inTransaction(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Retryable(delay = 1)
    suspend fun <T : Any> retriedWithoutLock(work: Mono<T>): T? = work.awaitSingleOrNull()

    @Locked(name = "work", key = "#key", fenced = true)
    @Transactional
    suspend fun <T : Any> fenced(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Locked(name = "work", key = "#key", fenced = true)
    @Transactional(propagation = Propagation.REQUIRES_NEW)
    suspend fun <T : Any> fencedAlone(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Locked(name = "work", key = "#key", holdAtMost = "1s")
    @Transactional
    suspend fun <T : Any> brief(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Locked(name = "work", key = "#key", holdAtMost = "1s", fenced = true)
    @Transactional
    suspend fun <T : Any> briefAndFenced(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Locked(name = "work", key = "#key")
    @Transactional(readOnly = true)
    suspend fun <T : Any> readOnly(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Transactional(propagation = Propagation.REQUIRES_NEW)
    suspend fun <T : Any> inNewTransaction(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Transactional(readOnly = true)
    suspend fun <T : Any> inReadOnlyTransaction(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Retryable(delay = 1)
    @Transactional
    suspend fun <T : Any> inRetriedTransaction(key: String, work: Mono<T>): T? = work.awaitSingleOrNull()

    @Scheduled(fixedDelay = 500)
    @Locked(name = "scheduled-suspend", ifBusy = Locked.IfBusy.SKIP)
    suspend fun scheduled() {
        tokens.add(ReactiveLease.get().awaitSingle().token())
    }
}

/** Calls each function from a coroutine, which begins on the subscriber's thread. */
@Component("suspend")
class SuspendCalls(private val functions: SuspendFunctions) : Calls {
    override fun <T : Any> plain(key: String, work: Mono<T>) = mono(Unconfined) { functions.plain(key, work) }

    override fun <T : Any> impatient(key: String, work: Mono<T>) = mono(Unconfined) { functions.impatient(key, work) }

    override fun <T : Any> skipping(key: String, work: Mono<T>) = mono(Unconfined) { functions.skipping(key, work) }

    override fun <T : Any> write(key: String, work: Mono<T>) = mono(Unconfined) { functions.write(key, work) }

    override fun <T : Any> writeAlone(key: String, work: Mono<T>) = mono(Unconfined) { functions.writeAlone(key, work) }

    override fun <T : Any> writeBlocking(key: String, work: Mono<T>) = mono(Unconfined) { functions.writeBlocking(key, work) }

    override fun <T : Any> read(key: String, work: Mono<T>) = mono(Unconfined) { functions.read(key, work) }

    override fun <T : Any> limited(key: String, work: Mono<T>) = mono(Unconfined) { functions.limited(key, work) }

    override fun <T : Any> once(key: String, work: Mono<T>) = mono(Unconfined) { functions.once(key, work) }

    override fun <T : Any> retried(key: String, work: Mono<T>) = mono(Unconfined) { functions.retried(key, work) }

    override fun <T : Any> cached(key: String, work: Mono<T>) = mono(Unconfined) { functions.cached(key, work) }

    override fun <T : Any> inTransaction(key: String, work: Mono<T>) = mono(Unconfined) { functions.inTransaction(key, work) }

    override fun <T : Any> retriedWithoutLock(key: String, work: Mono<T>) = mono(Unconfined) { functions.retriedWithoutLock(work) }

    override fun <T : Any> fenced(key: String, work: Mono<T>) = mono(Unconfined) { functions.fenced(key, work) }

    override fun <T : Any> fencedAlone(key: String, work: Mono<T>) = mono(Unconfined) { functions.fencedAlone(key, work) }

    override fun <T : Any> brief(key: String, work: Mono<T>) = mono(Unconfined) { functions.brief(key, work) }

    override fun <T : Any> briefAndFenced(key: String, work: Mono<T>) = mono(Unconfined) { functions.briefAndFenced(key, work) }

    override fun <T : Any> readOnly(key: String, work: Mono<T>) = mono(Unconfined) { functions.readOnly(key, work) }

    override fun <T : Any> inNewTransaction(key: String, work: Mono<T>) = mono(Unconfined) { functions.inNewTransaction(key, work) }

    override fun <T : Any> inReadOnlyTransaction(key: String, work: Mono<T>) = mono(Unconfined) { functions.inReadOnlyTransaction(key, work) }

    override fun <T : Any> inRetriedTransaction(key: String, work: Mono<T>) = mono(Unconfined) { functions.inRetriedTransaction(key, work) }

    override fun scheduledTokens() = functions.tokens.toList()
}
