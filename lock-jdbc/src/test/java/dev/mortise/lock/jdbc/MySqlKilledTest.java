package dev.mortise.lock.jdbc;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.testing.OneFault;
import org.junit.jupiter.api.Test;

@Thorough
class MySqlKilledTest {
    @Test
    void rowsSurviveAKilledServer() throws Exception {
        OneFault.assertSurvived(new MySqlTckTest().store(), Fault.SERVER_KILLED);
    }

    @Test
    void namedLocksSurviveAKilledServer() throws Exception {
        OneFault.assertSurvived(new MySqlAdvisoryTckTest().store(), Fault.SERVER_KILLED);
    }
}
