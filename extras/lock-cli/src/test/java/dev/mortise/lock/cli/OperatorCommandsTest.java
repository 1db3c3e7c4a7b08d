package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Outcome;
import dev.mortise.lock.Thorough;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** {@code mortise list}, {@code mortise break} and {@code --json}. */
@Thorough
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
        assertThat(json("status", "b", "--json", "-s", store()))
                .hasToString("{\"name\":\"b\",\"held\":false,\"state\":\"free\"}");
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
    void storesShowsWhichStoresNotifyTheirWaiters() throws Exception {
        assertThat(json("stores", "--json").getAsJsonArray())
                .map(JsonElement::getAsJsonObject)
                .filteredOn(kind -> kind.get("notifies").getAsBoolean())
                .extracting(kind -> kind.get("scheme").getAsString())
                .contains("redis")
                .doesNotContain("jdbc:sqlite");
        assertThat(ends(0, "stores").out())
                .containsPattern("redis +low.*notifies")
                .doesNotContainPattern("sqlite.*notifies");
        assertThat(ends(0, "stores", "redis").out()).containsPattern("features: .*notifies");
    }

    @Test
    void aBrokenLockIsFreeOnlyAfterItsHolderHasStopped() throws Exception {
        Mortise stuck = Mortise.start(
                processes, folder, "run", "a", "-s", store(), "--lease", "6s", "-c", "echo working; exec sleep 600");
        stuck.awaitOut("working");
        assertThat(ends(1, "break", "a", "--owner", "earlier~1", "-s", store()).err())
                .contains("another owner");
        assertThat(ends(0, "break", "a", "-s", store()).out()).contains("was taken from", "broken, free in 6.");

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

    @Test
    void storesCanBeChosenByStakes() throws Exception {
        assertThat(ends(0, "stores").out())
                .containsPattern("redis +low")
                .containsPattern("etcd +high .*failover")
                .doesNotContain("_", "PT");
        assertThat(ends(0, "stores", "--stakes", " HIGH").out())
                .contains("etcd", "zookeeper")
                .doesNotContain("redis", "jdbc");
        assertThat(ends(0, "stores", "redis").out())
                .contains("restart, failover, data loss or clock jump, but not both together");
        assertThat(ends(0, "stores", "etcd").out()).contains("clock jump").doesNotContain("not both");
        assertThat(ends(0, "stores", "Postgres").out())
                .contains("jdbc:postgresql", "medium", "-o table", "-o lease")
                .doesNotContain("PT8", "etcd\n");
        assertThat(json("stores", "redis://cache", "--json").getAsJsonArray()).hasSize(1);
    }

    @Test
    void everyStateIsShownAndASecondBreakChangesNothing() throws Exception {
        Duration hour = Duration.ofHours(1);
        try (LockClient client = LockClient.connect(store(), Map.of("lease", "1h"));
                Lease held = client.lock("held").acquire();
                Lease broken = client.lock("broken").acquire()) {
            assertThat(client.lock("reserved").tryReserve(hour)).isPresent();
            assertThat(client.once("done", hour).run(lease -> {})).isEqualTo(Outcome.RAN);
            String former = client.holder(broken.name()).orElseThrow().owner();
            ends(0, "break", "broken", "-s", store());
            String claim = client.holder("broken").orElseThrow().owner();
            assertThat(List.of(
                            ends(0, "break", "broken", "-s", store()),
                            ends(0, "break", "broken", "--owner", former, "-s", store())))
                    .allSatisfy(
                            again -> assertThat(again.out()).contains("is broken, free in ", "nothing was changed"));
            assertThat(client.holder("broken").orElseThrow().owner()).isEqualTo(claim);
            assertThat(ends(1, "run", "broken", "-n", "-s", store(), "-c", "true")
                            .err())
                    .contains("is broken, free in ");

            assertThat(json("list", "--json", "-s", store()).getAsJsonArray())
                    .map(lock -> lock.getAsJsonObject().get("state").getAsString())
                    .containsExactly("broken", "held", "reserved", "done");
            String table = ends(0, "list", "-s", store()).out();
            for (String name : List.of("broken", "done#once", held.name(), "reserved")) {
                String state = name.replace("#once", "");
                assertThat(table).containsPattern(state + " +" + name);
                Mortise status = ends(0, "status", name, "-s", store());
                assertThat(status.out()).contains("' is " + state);
                assertThat(status.err()).isEmpty();
            }
        }
    }

    @Test
    void everyAnswerFromTheDefaultStoreNamesItsFile() throws Exception {
        String file = folder.resolve("state/mortise/locks.db").toString();
        String job = "run a --slot 2026-03-01 -E 0 -- true";
        assertThat(ends(0, job.split(" ", -1)).err()).isEmpty();
        for (String line : List.of(job, "status a --json", "list", "break a", "mark a", "prune")) {
            assertThat(ends(0, line.split(" ", -1)).err()).hasLineCount(1).contains("default store", file);
        }
        assertThat(json("mark", "a", "--reset", "--json"))
                .hasToString("{\"name\":\"a\",\"mark\":\"2026-03-01T00:00:00Z\",\"reset\":true}");
        assertThat(json("mark", "a", "--json")).hasToString("{\"name\":\"a\",\"mark\":null,\"reset\":false}");
    }

    @ParameterizedTest
    @ValueSource(strings = {"list", "break", "mark"})
    void aMistypedStoreIsNotCreated(String verb) throws Exception {
        assertThat(ends(69, verb, "a", "-s", store()).err()).contains("does not exist");
        assertThat(folder.resolve("locks.db")).doesNotExist();
    }

    @Test
    void aFreeNameWhosePermitIsHeldIsNotReportedAsAllThereIs() throws Exception {
        try (LockClient client = LockClient.connect(store());
                Lease permit = client.permits("p", 1).acquire()) {
            for (String verb : List.of("status", "break")) {
                assertThat(ends(0, verb, "p", "-s", store()).out()).startsWith("'p' is held as a permit: 'p#permit-0'");
            }
            assertThat(permit.release()).isTrue();
            assertThat(ends(0, "status", "p", "-s", store()).err()).isEmpty();
        }
    }
}
