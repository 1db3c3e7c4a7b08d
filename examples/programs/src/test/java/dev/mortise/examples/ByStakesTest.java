package dev.mortise.examples;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.ChildJvm;
import dev.mortise.lock.Ports;
import dev.mortise.lock.Thorough;
import dev.mortise.lock.tck.testing.ServerProcess;
import java.io.IOException;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

@Thorough
class ByStakesTest extends Programs {
    private String output(String... arguments) throws IOException {
        List<String> start =
                List.of("-Dorg.sqlite.tmpdir=" + data, "-Dexamples.data=" + data, ByStakes.class.getName());
        ChildJvm program = own(new ChildJvm(ServerProcess.java(
                Stream.concat(start.stream(), Stream.of(arguments)).toList())));
        program.finish(PATIENCE);
        return program.output().replaceAll(" +", " ");
    }

    @Test
    void withoutArgumentsItListsTheBackendsAndSaysWhySqliteIsTooWeak() throws IOException {
        assertThat(output())
                .contains(
                        "redis BEST_EFFORT",
                        "jdbc:sqlite DATABASE",
                        "etcd CONSENSUS",
                        "zookeeper CONSENSUS",
                        "redlock ")
                .containsPattern(
                        "LOW .*jdbc:sqlite.*\n MEDIUM .*jdbc:sqlite.*\n HIGH none: stakes HIGH need CONSENSUS");
    }

    @Test
    void eachLevelGetsTheWeakestStoreAndNoFallback() throws IOException {
        String down = "127.0.0.1:" + Ports.free();
        assertThat(output("--store", "zookeeper://app:hunter2@" + down, "--store=" + sqlite(), "--store", redis()))
                .contains("LOW locks in redis://")
                .containsPattern("MEDIUM none: .*jdbc:sqlite.* excludes no process on another machine")
                .containsPattern("HIGH none: .*" + down)
                .doesNotContain("hunter2");
    }
}
