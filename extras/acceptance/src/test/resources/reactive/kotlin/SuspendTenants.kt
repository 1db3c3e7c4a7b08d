package org.example

import dev.mortise.lock.spring.Locked
import dev.mortise.lock.spring.ReactiveLease
import kotlinx.coroutines.delay
import kotlinx.coroutines.reactor.awaitSingle
import org.springframework.stereotype.Component
import org.springframework.transaction.annotation.Transactional
import org.springframework.web.bind.annotation.GetMapping
import org.springframework.web.bind.annotation.RestController

@Component
class TenantFunction(private val tenant: Tenants) {
    @Locked(name = "tenant", key = "@tenant.id()")
    @Transactional
    suspend fun run(): String {
        val first = tenant.id()
        delay(1)
        return "${ReactiveLease.get().awaitSingle().name()} $first ${tenant.id()}"
    }
}

@RestController
class SuspendTenants(private val function: TenantFunction) {
    @GetMapping("/tenant/suspend")
    suspend fun run(): String {
        delay(1)
        return function.run()
    }
}
