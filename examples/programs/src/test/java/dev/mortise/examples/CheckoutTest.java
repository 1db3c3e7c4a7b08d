package dev.mortise.examples;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.redis.RedisServer;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.params.RestoreParams;

@Thorough
class CheckoutTest extends Programs {
    private static final String TAKEN = "409 the seat is taken";
    private static final String ENDED = "409 the order has ended";
    private static final String KEPT = "SELECT id FROM charges WHERE NOT refunded";

    @Test
    void anOrderOutlivesAServerThatIsKilledDuringItsPayment() throws Exception {
        ServerProcess killed = start(Checkout.class, sqlite(), "--work", "10m");
        String order = post(url(killed, "cart") + "/reserve/A1");
        ServerProcess survivor = start(Checkout.class, sqlite());
        String cart = url(survivor, "cart");
        String payment = url(survivor, "payment");
        send("POST", url(killed, "payment") + "/pay/" + order);
        awaitOutput(killed, "charging " + order);
        assertThat(post(payment + "/pay/" + order)).isEqualTo(RETRY);
        killed.kill();

        assertThat(post(cart + "/reserve/A1")).isEqualTo(TAKEN);
        assertThat(post(cart + "/address/" + order)).isEqualTo("saved");
        assertThat(send("GET", payment + "/order/" + order).join()).matches("\\d+ s left");
        assertThat(postWhile(RETRY, payment + "/pay/" + order)).isEqualTo("paid");
        assertThat(post(payment + "/pay/" + order)).isEqualTo("paid");
        assertThat(post(cart + "/reserve/A1")).isEqualTo(TAKEN);
        assertThat(column("SELECT id FROM orders WHERE paid")).containsExactly(order);
    }

    @Test
    void aFailedWriteNeitherBlocksASeatNorEndsAnOrder() throws Exception {
        ServerProcess servers = start(Checkout.class, sqlite());
        String cart = url(servers, "cart");
        String payment = url(servers, "payment");
        failWrites("INSERT ON orders");
        assertThat(post(cart + "/reserve/A1")).isEqualTo(RETRY);
        repairWrites();
        String order = post(cart + "/reserve/A1");
        assertThat(order).matches(ID);

        failWrites("UPDATE ON orders");
        assertThat(post(cart + "/address/" + order)).isEqualTo(RETRY);
        assertThat(post(payment + "/pay/" + order)).isEqualTo(RETRY);
        repairWrites();

        assertThat(post(cart + "/reserve/A1")).isEqualTo(TAKEN);
        assertThat(post(cart + "/address/" + order)).isEqualTo("saved");
        assertThat(post(payment + "/pay/" + order)).isEqualTo("paid");
        assertThat(column("SELECT id FROM orders WHERE paid")).containsExactly(order);
    }

    @Test
    void simultaneousRequestsSellEachSeatOnceAndRefuseNoPayment() throws Exception {
        ServerProcess first = start(Checkout.class, sqlite());
        String pay1 = url(first, "payment") + "/pay/";
        ServerProcess second = start(Checkout.class, sqlite());
        String pay2 = url(second, "payment") + "/pay/";
        String cart1 = url(first, "cart");
        String cart2 = url(second, "cart");
        for (int seat = 0; seat < 8; seat++) {
            String reserve = "/reserve/" + seat;
            List<String> orders = postAtOnce(RETRY, cart1 + reserve, cart2 + reserve, cart1 + reserve).stream()
                    .filter(reply -> !reply.equals(TAKEN))
                    .toList();
            assertThat(orders).singleElement().asString().matches(ID);
            String order = orders.get(0);

            List<String> replies = postAtOnce(
                    RETRY, pay1 + order, pay2 + order, pay2 + order, cart2 + reserve, cart1 + "/address/" + order);

            assertThat(replies).startsWith("paid", "paid", "paid", TAKEN);
            assertThat((first.log() + second.log()).lines()).containsOnlyOnce("charging " + order);
        }
        assertThat(column("SELECT seat FROM orders WHERE paid")).hasSize(8).doesNotHaveDuplicates();
    }

    @Test
    void theDeadlineFreesASeatUnlessItsPaymentIsInProgress() throws Exception {
        ServerProcess killed = start(Checkout.class, sqlite(), "--hold", "5s", "--work", "10m");
        String pay = url(killed, "payment") + "/pay/";
        String shortCart = url(killed, "cart");
        ServerProcess survivor = start(Checkout.class, sqlite());
        String cart = url(survivor, "cart");
        String payment = url(survivor, "payment");
        String paying = post(shortCart + "/reserve/A1");
        send("POST", pay + paying);
        awaitOutput(killed, "charging " + paying);
        String abandoned = post(shortCart + "/reserve/A2");

        assertThat(postWhile("saved", cart + "/address/" + abandoned)).isEqualTo(ENDED);
        assertThat(post(cart + "/reserve/A2")).matches(ID);
        assertThat(post(payment + "/pay/" + abandoned)).isEqualTo(ENDED);
        assertThat(post(cart + "/reserve/A2")).isEqualTo(TAKEN);
        assertThat(post(cart + "/reserve/A1")).isEqualTo(TAKEN);

        killed.kill();
        String next = postWhile(TAKEN, cart + "/reserve/A1");
        awaitOutput(survivor, "refunding " + paying);
        assertThat(postWhile(RETRY, payment + "/pay/" + paying)).isEqualTo(ENDED);
        assertThat(post(payment + "/pay/" + next)).isEqualTo("paid");
        assertThat(column("SELECT id FROM orders WHERE paid")).containsExactly(next);
        assertThat(column(KEPT)).containsExactly(next);
    }

    @Test
    void aChargeWhoseSaleFailsAfterTheDeadlineIsRefundedThroughFailures() throws Exception {
        ServerProcess servers = start(Checkout.class, sqlite(), "--hold", "3s", "--work", "4s");
        String cart = url(servers, "cart");
        String pay = url(servers, "payment") + "/pay/";
        String order = post(cart + "/reserve/A1");
        failWrites("UPDATE OF paid ON orders");
        column("CREATE TRIGGER outage BEFORE UPDATE ON charges BEGIN SELECT RAISE(ABORT, 'provider down'); END");
        assertThat(post(pay + order)).isEqualTo(RETRY);
        repairWrites();
        awaitOutput(servers, "refund check of " + order + " failed");
        assertThat(column(KEPT)).containsExactly(order);
        column("DROP TRIGGER outage");

        awaitOutput(servers, "refunding " + order);
        assertThat(postWhile(RETRY, pay + order)).isEqualTo(ENDED);
        assertThat(column(KEPT)).isEmpty();
        assertThat(column("SELECT id FROM orders WHERE paid")).isEmpty();
    }

    @Test
    void aPaymentExtendsItsReservationForARetry() throws Exception {
        ServerProcess cart = start(Checkout.class, sqlite(), "--servers", "cart", "--hold", "20s");
        String reserve = url(cart, "cart") + "/reserve/A1";
        String payment = url(start(Checkout.class, sqlite(), "--servers", "payment"), "payment");
        String order = post(reserve);
        failWrites("UPDATE OF paid ON orders");
        assertThat(post(payment + "/pay/" + order)).isEqualTo(RETRY);
        repairWrites();
        assertThat(send("GET", payment + "/order/" + order).join()).matches("5\\d\\d s left");
        assertThat(post(payment + "/pay/" + order)).isEqualTo("paid");
        assertThat(column(KEPT)).containsExactly(order);
    }

    @Test
    void aReservationThatTheStoreBringsBackDoesNotSellItsSeatAgain() throws Exception {
        int port = own(new RedisServer()).port();
        ServerProcess servers = start(Checkout.class, "redis://127.0.0.1:" + port);
        String cart = url(servers, "cart");
        String pay = url(servers, "payment") + "/pay/";
        try (Jedis redis = new Jedis("127.0.0.1", port)) {
            String first = post(cart + "/reserve/A1");
            Map<String, byte[]> snapshot =
                    redis.keys("*seat*").stream().collect(Collectors.toMap(key -> key, redis::dump));
            snapshot.keySet().forEach(redis::del);
            String second = post(cart + "/reserve/A1");
            assertThat(post(pay + second)).isEqualTo("paid");
            snapshot.forEach((key, value) -> redis.restore(
                    key, 600_000, value, RestoreParams.restoreParams().replace()));
            assertThat(send("GET", url(servers, "payment") + "/order/" + first).join())
                    .endsWith("s left");

            assertThat(post(pay + first)).isEqualTo(ENDED);
            assertThat(column("SELECT id FROM orders WHERE paid")).containsExactly(second);
            assertThat(column(KEPT)).containsExactly(second);
        }
    }
}
