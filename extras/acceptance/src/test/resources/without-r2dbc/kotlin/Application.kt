package org.example

import dev.mortise.lock.spring.Locked
import dev.mortise.lock.spring.ReactiveLease
import kotlinx.coroutines.reactor.awaitSingle
import org.springframework.boot.autoconfigure.SpringBootApplication
import org.springframework.boot.runApplication
import org.springframework.transaction.annotation.Transactional
import org.springframework.util.ClassUtils
import org.springframework.web.bind.annotation.GetMapping
import org.springframework.web.bind.annotation.RestController
import reactor.core.publisher.Mono

/** A bean only on request. */
open class Fenced {
    @Locked(name = "a", fenced = true)
    @Transactional
    open suspend fun work() {}
}

/** `ReactiveWithoutR2dbcTest` builds this application. */
@SpringBootApplication
@RestController
class Application {
    @GetMapping("/has-r2dbc")
    fun hasR2dbc() = listOf("io.r2dbc.spi.Connection", "org.springframework.r2dbc.core.DatabaseClient")
        .any { ClassUtils.isPresent(it, javaClass.classLoader) }

    @GetMapping("/mono")
    @Locked(name = "mono")
    fun mono(): Mono<String> = ReactiveLease.get().map { it.name() }

    @GetMapping("/suspend")
    @Locked(name = "suspend")
    suspend fun suspending(): String = ReactiveLease.get().awaitSingle().name()
}

fun main(args: Array<String>) {
    runApplication<Application>(*args)
}
