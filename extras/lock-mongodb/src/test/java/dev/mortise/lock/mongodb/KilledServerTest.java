package dev.mortise.lock.mongodb;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.Fault;
import dev.mortise.lock.tck.testing.OneFault;
import org.junit.jupiter.api.Test;

@Thorough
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
