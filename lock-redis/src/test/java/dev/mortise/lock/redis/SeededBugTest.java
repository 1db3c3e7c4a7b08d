package dev.mortise.lock.redis;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.QuietLog;
import dev.mortise.lock.Seeds;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.redis.internal.connection.Script;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.tck.LockTck;
import dev.mortise.lock.tck.Store;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import redis.clients.jedis.CommandArguments;
import redis.clients.jedis.Connection;
import redis.clients.jedis.Protocol;
import redis.clients.jedis.args.Rawable;
import redis.clients.jedis.providers.ConnectionProvider;

/** Checks that the kit finds a deliberate bug in the protocol; see {@link Seeds}. */
@Thorough("tests the kit, not the store")
@ExtendWith(QuietLog.class)
class SeededBugTest {
    private static final String OWNER = "holder == owner";

    @Test
    void kitFindsAReleaseThatIgnoresTheOwner() throws Exception {
        Seeds.assertFound(() -> LockTck.broken(new Careless(new RedisStore()), "1.1", "2.1", "2.5")
                .keySet());
    }

    /** A store whose clients send a release script that does not check the owner. */
    private record Careless(RedisStore right) implements Store {
        @Override
        public LockBackend connect() {
            return connect(RedisStore.CALL_TIMEOUT);
        }

        @Override
        public LockBackend connect(Duration callTimeout) {
            return RedisLocks.over(
                    new ConnectionProvider() {
                        @Override
                        public Connection getConnection() {
                            return new CarelessConnection(right.network.port());
                        }

                        @Override
                        public Connection getConnection(CommandArguments any) {
                            return getConnection();
                        }

                        @Override
                        public void close() {}
                    },
                    StoredLayout.PREFIX,
                    BackendContext.of(System::nanoTime, callTimeout));
        }

        @Override
        public void evict(String name) {
            right.evict(name);
        }

        @Override
        public void close() {
            right.close();
        }
    }

    private static final class CarelessConnection extends Connection {
        private static final CommandArguments RELEASE =
                Script.RELEASE.runByText(java.util.List.of(), java.util.List.of());

        CarelessConnection(int port) {
            super("127.0.0.1", port);
        }

        @Override
        public void sendCommand(CommandArguments request) {
            if (request.getCommand() != Protocol.Command.EVALSHA || !isRelease(request)) {
                super.sendCommand(request);
                return;
            }
            String text = new String(RELEASE.get(1).getRaw(), java.nio.charset.StandardCharsets.UTF_8);
            assertThat(text).contains(OWNER);
            CommandArguments wrong = new CommandArguments(Protocol.Command.EVAL).add(text.replace(OWNER, "lockValue"));
            int i = 0;
            for (Rawable each : request) {
                if (i++ > 1) {
                    wrong.add(each);
                }
            }
            super.sendCommand(wrong);
        }

        private static boolean isRelease(CommandArguments request) {
            Rawable digest =
                    Script.RELEASE.run(java.util.List.of(), java.util.List.of()).get(1);
            return java.util.Arrays.equals(request.get(1).getRaw(), digest.getRaw());
        }
    }
}
