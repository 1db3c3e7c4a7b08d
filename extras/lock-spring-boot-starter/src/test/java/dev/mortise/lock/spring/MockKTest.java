package dev.mortise.lock.spring;

import static org.assertj.core.api.Assertions.assertThat;

import io.mockk.MockKGateway;
import io.mockk.impl.JvmMockKGateway;
import kotlin.jvm.JvmClassMappingKt;
import kotlin.reflect.KClass;
import org.junit.jupiter.api.Test;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;

/** MockK's {@code mockk} and {@code spyk} are inline functions of Kotlin, so this calls the factory behind them. */
class MockKTest extends Fixture {
    private static final KClass<?>[] NO_INTERFACES = {};

    static class Accounts {
        @Locked(name = "account")
        public int balance() {
            return 42;
        }
    }

    private static MockKGateway.MockFactory factory() {
        MockKGateway.Companion.setImplementation(JvmMockKGateway.Companion.getDefaultImplementationBuilder());
        return JvmMockKGateway.Companion.getDefaultImplementation().getMockFactory();
    }

    /** {@code @MockkBean} registers its mock as an instance, which gets no proxy. */
    private ApplicationContextRunner withInstance(Accounts accounts) {
        return application()
                .withInitializer(context -> context.getBeanFactory().registerSingleton("accounts", accounts));
    }

    @Test
    void aMockNeedsNoProxy() {
        Accounts mock =
                factory().mockk(JvmClassMappingKt.getKotlinClass(Accounts.class), "mock", true, NO_INTERFACES, false);
        withInstance(mock)
                .run(context ->
                        assertThat(context.getBean(Accounts.class).balance()).isZero());
    }

    @Test
    void aSpyWithoutAProxyIsRefusedBecauseItRunsTheRealMethod() {
        Accounts spy = factory().spyk(null, new Accounts(), "spy", NO_INTERFACES, false);
        withInstance(spy).run(context -> assertThat(context).getFailure().hasMessageContaining("has no proxy"));
    }
}
