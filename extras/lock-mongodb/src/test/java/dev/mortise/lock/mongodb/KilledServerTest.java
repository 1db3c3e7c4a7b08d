package dev.mortise.lock.mongodb;

import dev.mortise.lock.RealTime;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.testing.OneFault;
import org.junit.jupiter.api.Test;

@RealTime
class KilledServerTest {
    @Test
    void locksSurviveAKilledStandaloneServer() throws Exception {
        OneFault.assertSurvived(MongoStore.standalone(), Fault.SERVER_KILLED);
    }

    @Test
    void locksSurviveAKilledPrimary() throws Exception {
        OneFault.assertSurvived(new ReplicaSetStore(new ReplicaSet()), Fault.LEADER_KILLED);
    }
}
