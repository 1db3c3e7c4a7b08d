package dev.mortise.lock.redlock;

import dev.mortise.lock.Seeds;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.redlock.internal.protocol.Node;
import dev.mortise.lock.redlock.internal.protocol.Node.Answer;
import dev.mortise.lock.redlock.internal.protocol.Node.Proposal;
import dev.mortise.lock.redlock.internal.protocol.Node.Vote;
import dev.mortise.lock.tck.LockTck;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.Test;

/** Checks that the kit finds a deliberate bug in the protocol; see {@link Seeds}. */
@Thorough("tests the kit, not the store")
class SeededBugTest {
    /** The client counts a server's vote for an attempt's earlier token as a vote for the next token too. */
    @Test
    void kitFindsAGrantThatCountsDifferentTokens() throws Exception {
        Seeds.assertFound(
                () -> LockTck.broken(new FiveServers(SeededBugTest::countingTogether), "1.1", "5.1", "5.2", "5.3")
                        .keySet());
    }

    private static Node countingTogether(Node right) {
        Map<String, Vote> accepted = new ConcurrentHashMap<>();
        return (Node) Proxy.newProxyInstance(
                Node.class.getClassLoader(), new Class<?>[] {Node.class}, (self, method, args) -> {
                    if (args != null && args[0] instanceof Proposal proposal) {
                        if (accepted.containsKey(proposal.owner())) {
                            return CompletableFuture.completedFuture(accepted.get(proposal.owner()));
                        }
                        return right.propose(proposal).thenApply(vote -> {
                            if (vote.answer() == Answer.OK) {
                                accepted.put(proposal.owner(), vote);
                            }
                            return vote;
                        });
                    }
                    try {
                        return method.invoke(right, args);
                    } catch (InvocationTargetException e) {
                        throw e.getCause();
                    }
                });
    }
}
