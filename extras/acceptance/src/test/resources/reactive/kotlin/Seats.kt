package org.example.checkout

import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.awaitSingleOrNull
import org.example.MonoCheckout
import org.example.MonoOrders
import org.springframework.stereotype.Service
import org.springframework.web.bind.annotation.ExceptionHandler
import org.springframework.web.bind.annotation.GetMapping
import org.springframework.web.bind.annotation.PathVariable
import org.springframework.web.bind.annotation.RestController

@Service
class Orders(private val orders: MonoOrders) {
    suspend fun open(order: String, seat: String, id: String): Boolean = orders.open(order, seat, id).awaitSingle()

    suspend fun reservationOf(order: String): String = orders.reservationOf(order).awaitSingle()

    suspend fun pay(order: String) {
        orders.pay(order).awaitSingleOrNull()
    }
}

/** `Checkout` is the manual's sample, as printed. */
@RestController
class Seats(private val reactor: MonoCheckout, private val coroutines: Checkout) {
    @GetMapping("/reserve/mono/{seat}/{order}")
    fun reserveWithMono(@PathVariable order: String, @PathVariable seat: String) = reactor.reserve(order, seat)

    @GetMapping("/sell/mono/{order}")
    fun sellWithMono(@PathVariable order: String) = reactor.sell(order).map { it.name }

    @GetMapping("/reserve/suspend/{seat}/{order}")
    suspend fun reserve(@PathVariable order: String, @PathVariable seat: String) = coroutines.reserve(order, seat)

    @GetMapping("/sell/suspend/{order}")
    suspend fun sell(@PathVariable order: String) = coroutines.sell(order).name

    @ExceptionHandler
    fun declined(failure: ArithmeticException) = failure.message
}
