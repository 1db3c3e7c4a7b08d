package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.RealTime;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** {@code mortise list}, {@code mortise break} and {@code --json}. */
@RealTime
class OperatorCommandsTest extends CommandTest {
    private static final String ODD_NAME = "a\"\\\n\u001b[2J\u202e%s<b>\u00fc\ud83d\udd12";
    private static final String ODD_LABEL = "\"},{\\%d";

    private String store() {
        return "jdbc:sqlite:" + folder.resolve("locks.db");
    }

    private JsonElement json(String... arguments) throws Exception {
        String out = ends(0, arguments).out();
        assertThat(out).matches("[ -~]+\n");
        return JsonParser.parseString(out);
    }

    @Test
    void namesAndLabelsStayTextInEveryOutput() throws Exception {
        try (LockClient client = LockClient.connect(store(), Map.of("label", ODD_LABEL));
                Lease odd = client.lock(ODD_NAME).acquire();
                Lease plain = client.lock("b").acquire()) {
            List<JsonElement> all =
                    json("list", "--json", "-s", store()).getAsJsonArray().asList();
            assertThat(all)
                    .extracting(lock -> lock.getAsJsonObject().get("name").getAsString())
                    .containsExactly(ODD_NAME, "b");
            JsonObject first = all.get(0).getAsJsonObject();
            assertThat(first.get("label").getAsString()).isEqualTo(ODD_LABEL);
            assertThat(first.get("token").toString()).isEqualTo("\"" + odd.token() + "\"");

            String table = ends(0, "list", "-s", store()).out();
            assertThat(table.lines()).hasSize(3);
            assertThat(table).contains(ODD_LABEL, "\\u000a\\u001b[2J\\u202e%s<b>");

            assertThat(ends(0, "list", "b", "-s", store()).out().lines()).hasSize(2);
            Mortise limited = ends(0, "list", "--limit", "1", "-s", store());
            assertThat(limited.out().lines()).hasSize(2);
            assertThat(limited.err()).contains("raise --limit");
            assertThat(json("status", "b", "--json", "-s", store())
                            .getAsJsonObject()
                            .get("token")
                            .getAsString())
                    .isEqualTo(Long.toString(plain.token()));
        }
        assertThat(json("status", "b", "--json", "-s", store())).hasToString("{\"name\":\"b\",\"held\":false}");
        assertThat(json("list", "--json", "-s", store())).hasToString("[]");
    }

    @Test
    void storesPrintsWhatEachSchemeOffers() throws Exception {
        assertThat(json("stores", "--json").getAsJsonArray())
                .map(JsonElement::getAsJsonObject)
                .allMatch(kind ->
                        kind.get("marks").getAsBoolean() && kind.get("lists").getAsBoolean())
                .filteredOn(kind -> !kind.get("handover").getAsBoolean())
                .extracting(kind -> kind.get("consistency").getAsString())
                .containsOnly("QUORUM", "CONSENSUS");
    }

    @Test
    void aBrokenLockIsFreeOnlyAfterItsHolderHasStopped() throws Exception {
        Mortise stuck = Mortise.start(
                processes, folder, "run", "a", "-s", store(), "--lease", "6s", "-c", "echo working; exec sleep 600");
        stuck.awaitOut("working");
        assertThat(ends(1, "break", "a", "--owner", "earlier~1", "-s", store()).err())
                .contains("another owner");
        assertThat(ends(0, "break", "a", "-s", store()).out()).contains("was taken from", "at most 6.");

        try (LockClient client = LockClient.connect(store())) {
            List<ProcessHandle> command = stuck.process.descendants().toList();
            assertThat(client.lock("a").tryAcquire(Mortise.LONG).orElseThrow().release())
                    .isTrue();
            assertThat(command)
                    .noneMatch(process -> process.info().command().orElse("").endsWith("sleep"));
        }
        assertThat(stuck.exit()).isEqualTo(75);
        assertThat(ends(0, "break", "a", "-s", store()).out()).contains("is free");
    }

    @ParameterizedTest
    @ValueSource(strings = {"list", "break", "mark"})
    void aMistypedStoreIsNotCreated(String verb) throws Exception {
        assertThat(ends(69, verb, "a", "-s", store()).err()).contains("does not exist");
        assertThat(folder.resolve("locks.db")).doesNotExist();
    }
}
