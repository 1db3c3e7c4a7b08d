package dev.mortise.examples;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.mortise.examples.Balances.Balance;
import dev.mortise.examples.Http.Reply;
import dev.mortise.lock.DistributedLock;
import dev.mortise.lock.FileFence;
import dev.mortise.lock.Lease;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.jdbc.StaleTokenException;
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;

/** Stops a holder's process between its read and its write, for longer than its lease, while a second holder works. */
public final class PausedHolder {
    private PausedHolder() {}

    public static void main(String[] args) throws Exception {
        Options.run(args, Map.of(), options -> {
            Path folder = Files.createTempDirectory(options.folder(), "paused-holder-");
            String store = options.text("--store").isEmpty() ? sqlite(folder) : options.text("--store");
            try (Http http = new Http();
                    LockClient locks = LockClient.connect(store)) {
                new FencedApi(folder.resolve("values"), http);
                AtomicReference<String> unfenced = new AtomicReference<>("");
                http.route(
                        List.of("GET", "PUT"),
                        "/unfenced/",
                        (request, key, body) -> Reply.ok(unfenced.updateAndGet(
                                old -> request.getRequestMethod().equals("PUT") ? body : old)));
                show(account(locks), store, folder, http.listen());
            } finally {
                try (Stream<Path> files = Files.walk(folder)) {
                    for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                        Files.delete(file);
                    }
                }
            }
        });
    }

    private static String sqlite(Path folder) {
        return "jdbc:sqlite:" + folder.resolve("locks.db");
    }

    private static DistributedLock account(LockClient locks) {
        return locks.lock("account").withLease(Duration.ofSeconds(3));
    }

    private static void show(DistributedLock account, String store, Path folder, String url) throws Exception {
        List<Balance> balances = Balances.open(folder, url);
        account.run(lease -> {
            for (Balance balance : balances) {
                balance.write().with(lease, "100");
            }
        });
        Process first = startFirst(store, folder, url);
        Runtime.getRuntime().addShutdownHook(new Thread(first::destroyForcibly));
        try (BufferedReader reports = first.inputReader(UTF_8)) {
            System.out.println(
                    "A holds the lock with token " + next(reports, folder) + ", and has read a balance of 100.");
            // While SQLite's file is locked here, A cannot be stopped in the middle of a renewal.
            try (Connection locked = DriverManager.getConnection(sqlite(folder) + "?busy_timeout=30000");
                    Statement statement = locked.createStatement()) {
                statement.execute("BEGIN EXCLUSIVE");
                signal("STOP", first);
            }
            System.out.println("A's process is stopped, and its lease runs out.");
            account.run(lease -> {
                for (Balance balance : balances) {
                    balance.write().with(lease, plus(balance.read().with(lease), 10));
                }
                System.out.println("B gets the lock with token " + lease.token() + ", and deposits 10.");
            });
            System.out.println("A continues, and deposits 1.\n");
            signal("CONT", first);
            first.getOutputStream().close();
            List<String> writes = new ArrayList<>();
            while (writes.size() < balances.size()) {
                writes.add(next(reports, folder));
            }
            first.waitFor();
            account.run(lease -> {
                for (int i = 0; i < balances.size(); i++) {
                    String amount = balances.get(i).read().with(lease);
                    System.out.printf(
                            "%-15s A's write is %-9s balance %s: B's deposit is %s%n",
                            balances.get(i).name(),
                            writes.get(i) + ",",
                            amount,
                            Integer.parseInt(amount) < 110 ? "LOST" : "kept");
                }
            });
        } finally {
            first.destroyForcibly();
        }
    }

    private static Process startFirst(String store, Path folder, String url) throws IOException {
        ProcessBuilder java = new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "--enable-native-access=ALL-UNNAMED",
                "-Dorg.sqlite.tmpdir=" + folder,
                "-cp",
                System.getProperty("java.class.path"),
                First.class.getName(),
                folder.toString(),
                url);
        java.environment().put("MORTISE_STORE", store);
        return java.redirectError(folder.resolve("first.log").toFile()).start();
    }

    private static String next(BufferedReader reports, Path folder) throws IOException {
        String line = reports.readLine();
        if (line == null) {
            throw new IOException(
                    "the first holder's process has ended early: " + Files.readString(folder.resolve("first.log")));
        }
        return line;
    }

    private static void signal(String name, Process process) throws IOException, InterruptedException {
        if (new ProcessBuilder("sh", "-c", "kill -" + name + " " + process.pid())
                        .start()
                        .waitFor()
                != 0) {
            throw new IOException("could not send " + name + " to the first holder's process");
        }
    }

    private static String plus(String amount, int deposit) {
        return Integer.toString(Integer.parseInt(amount) + deposit);
    }

    /** Holder A. It reads, waits for the end of its input, and writes. */
    public static final class First {
        private First() {}

        public static void main(String[] args) throws Exception {
            List<Balance> balances = Balances.open(Path.of(args[0]), args[1]);
            try (LockClient locks = LockClient.connect(System.getenv().getOrDefault("MORTISE_STORE", ""));
                    Lease lease = account(locks).acquire()) {
                List<String> amounts = new ArrayList<>();
                for (Balance balance : balances) {
                    amounts.add(balance.read().with(lease));
                }
                System.out.println(lease.token());
                System.in.readAllBytes();
                for (int i = 0; i < balances.size(); i++) {
                    try {
                        balances.get(i).write().with(lease, plus(amounts.get(i), 1));
                        System.out.println("accepted");
                    } catch (StaleTokenException
                            | FileFence.StaleTokenException
                            | FencedApiClient.StaleTokenException e) {
                        System.out.println("refused");
                    }
                }
            }
        }
    }
}
