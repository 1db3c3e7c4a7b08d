package dev.mortise.lock.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.Slow;
import dev.mortise.lock.etcd.EtcdCluster;
import dev.mortise.lock.etcd.EtcdServer;
import java.nio.file.Files;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** {@code mortise run} on three members of etcd. */
@Slow("rules 3.1, 6.2 and 6.8 cover the store; OutliveTest covers the guardian; adds the two together")
class EtcdOutliveTest extends OutliveContract {
    private final EtcdCluster cluster = new EtcdCluster(3);

    @AfterEach
    void stop() {
        cluster.close();
    }

    @Override
    List<String> store() {
        return List.of("--store", "etcd://" + cluster.hosts());
    }

    @Override
    void loseStore() {
        cluster.members().subList(0, 2).forEach(EtcdServer::freeze);
    }

    @Override
    void bringStoreBack() {
        cluster.members().subList(0, 2).forEach(EtcdServer::resume);
    }

    /** Follows the declared bound: a leader change on a busy machine restarts each etcd lease, of at least 2 s. */
    @Override
    int freedWithin() {
        return 2 * LEASE + 2 * 2;
    }

    /** The command completes although the etcd leader is killed. */
    @Test
    void membersFailUnderTheCommand() throws Exception {
        ProcessBuilder words = Mortise.builder(
                processes,
                folder,
                "run",
                "x",
                "--lease",
                "4s",
                "--store",
                store().get(1),
                "--",
                "sh",
                "-c",
                "echo in $MORTISE_TOKEN; sleep 6; echo done");
        Mortise holder = start(words);
        int leader = cluster.leader();
        cluster.member(leader).kill();
        assertThat(holder.exit()).as(holder.err()).isZero();
        assertThat(holder.out()).contains("done");
        Files.createFile(log());
    }

    /** The lock works with one of three members down. */
    @Test
    void worksWithoutAMinority() throws Exception {
        cluster.member(1).kill();
        Mortise next = next();
        assertThat(next.exit()).as(next.err()).isZero();
    }

    /** With two of three members down, one error line names the store, and the command does not run. */
    @Test
    void noMajority() throws Exception {
        cluster.members().subList(0, 2).forEach(EtcdServer::kill);
        Mortise next = next();
        assertThat(next.exit()).isEqualTo(69);
        assertThat(errors(next)).contains(store().get(1)).hasLineCount(1);
        assertThat(next.out()).isEmpty();
        Files.createFile(log());
    }

    @Test
    void noStore() throws Exception {
        cluster.members().forEach(EtcdServer::kill);
        Mortise next = next();
        assertThat(next.exit()).isEqualTo(69);
        assertThat(errors(next)).contains(store().get(1)).hasLineCount(1);
        assertThat(next.out()).isEmpty();
        Files.createFile(log());
    }
}
