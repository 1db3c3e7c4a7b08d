package dev.mortise.lock.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import dev.mortise.lock.spring.internal.MisuseException;
import java.io.Serializable;
import java.math.BigDecimal;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

/** A refused key stops a Kafka listener only if the declared types would refuse every record. */
class KeyMisuseTest extends Fixture {
    record Event(long order, BigDecimal amount, long[] ids, Object any, String tenant, Map<String, Object> fields) {}

    private static final Event EVENT = new Event(10, BigDecimal.ONE, new long[] {1}, 2, null, Map.of("step", 2));

    interface Target {}

    static class Guest implements Target {}

    record Payment(Target target) {}

    static class Tenant {
        public long id() {
            return 10;
        }
    }

    static class Keys {
        @Locked(name = "a", key = "@tenant.id() + #id", onceFor = "1h")
        public void beansNumber(long id) {}

        @Locked(name = "a", key = "#event.amount + #event.order()", onceFor = "1h")
        public void properties(Event event) {}

        @Locked(name = "a", key = "#event.ids.toString()", onceFor = "1h")
        public void identity(Event event) {}

        @Locked(name = "a", key = "'show:' + #seats", onceFor = "1h")
        public void collection(List<Integer> seats) {}

        @Locked(name = "a", key = "@tenant.id() + #id", onceFor = "1h")
        public void openArgument(Serializable id) {}

        @Locked(name = "a", key = "'to:' + #payment.target", onceFor = "1h")
        public void subtype(Payment payment) {}

        @Locked(name = "a", key = "#event.order + #event.any", onceFor = "1h")
        public void openProperty(Event event) {}

        @Locked(name = "a", key = "#event.order + #event.fields.get('step')", onceFor = "1h")
        public void openResult(Event event) {}

        @Locked(name = "a", key = "#event.order + #event.fields['step']", onceFor = "1h")
        public void element(Event event) {}

        @Locked(name = "a", key = "#event.order > 9 ? #event.ids.toString() : 'small'", onceFor = "1h")
        public void condition(Event event) {}

        @Locked(name = "a", key = "#event.tenant ?: #event.ids.toString()", onceFor = "1h")
        public void fallback(Event event) {}

        @Locked(name = "a", key = "#event.tenant + ':' + #event.order", onceFor = "1h")
        public void nullPart(Event event) {}
    }

    private void assertRefused(boolean isMisuse, List<Consumer<Keys>> calls) {
        application().withBean("tenant", Tenant.class).withBean(Keys.class).run(context -> {
            // The first evaluation resolves the properties and methods, and later ones reuse them.
            for (int round = 0; round < 2; round++) {
                assertThat(calls).allSatisfy(call -> {
                    Throwable refusal = catchThrowable(() -> call.accept(context.getBean(Keys.class)));
                    assertThat(refusal).isInstanceOf(IllegalArgumentException.class);
                    assertThat(MisuseException.in(refusal) != null)
                            .as(refusal.getMessage())
                            .isEqualTo(isMisuse);
                });
            }
        });
    }

    @Test
    void aRefusalOfDeclaredTypesIsAMisuse() {
        assertRefused(
                true,
                List.of(
                        keys -> keys.beansNumber(2),
                        keys -> keys.properties(EVENT),
                        keys -> keys.identity(EVENT),
                        keys -> keys.collection(List.of(1))));
    }

    @Test
    void aRefusalThatAnotherRecordCanAvoidIsNone() {
        assertRefused(
                false,
                List.of(
                        keys -> keys.openArgument(2),
                        keys -> keys.subtype(new Payment(new Guest())),
                        keys -> keys.openProperty(EVENT),
                        keys -> keys.openResult(EVENT),
                        keys -> keys.element(EVENT),
                        keys -> keys.condition(EVENT),
                        keys -> keys.fallback(EVENT),
                        keys -> keys.nullPart(EVENT)));
    }
}
