package dev.mortise.lock.jdbc;

import dev.mortise.lock.RealTime;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.testing.OneFault;
import org.junit.jupiter.api.Test;

@RealTime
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
