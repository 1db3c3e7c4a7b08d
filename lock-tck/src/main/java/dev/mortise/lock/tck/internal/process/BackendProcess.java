package dev.mortise.lock.tck.internal.process;

import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.internal.config.ClientOptions;
import dev.mortise.lock.internal.config.StoreAddress;
import dev.mortise.lock.spi.BackendContext;
import dev.mortise.lock.spi.Claim;
import dev.mortise.lock.spi.Grant;
import dev.mortise.lock.spi.LockBackend;
import dev.mortise.lock.spi.Providers;
import dev.mortise.lock.spi.Renewal;
import dev.mortise.lock.spi.StoreUri;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * A program that executes the calls of a {@link RemoteBackend}, one at a time. It starts like {@link ClientProcess}, and
 * numbers its commands and responses in the same way.
 */
public final class BackendProcess {
    private BackendProcess() {}

    public static void main(String[] arguments) throws Exception {
        PrintStream out = System.out;
        // Keep the output of libraries out of the responses.
        System.setOut(System.err);
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        Map<String, String> options = new HashMap<>();
        String uri = ClientProcess.readStore(in, options);
        Providers providers = Providers.find();
        StoreUri parsed = new StoreAddress(uri, options, providers).withSecrets();
        BackendContext context = BackendContext.of(System::nanoTime, Duration.ofSeconds(5));
        try (LockBackend backend = providers.open(parsed, ClientOptions.ALL, context)) {
            out.println("ready " + System.nanoTime());
            for (String line = in.readLine(); line != null; line = in.readLine()) {
                Iterator<String> words = List.of(line.split(" ", -1)).iterator();
                out.println("ok " + words.next() + " " + execute(backend, words));
            }
        } catch (LockStoreException e) {
            out.println(ClientProcess.unavailable(e));
        }
        Runtime.getRuntime().halt(0);
    }

    private static String execute(LockBackend backend, Iterator<String> words) throws InterruptedException {
        try {
            return switch (words.next()) {
                case "acquire" ->
                    text(backend.acquire(claim(words), Duration.ZERO).grant());
                case "adopt" -> text(backend.adopt(grant(words), claim(words)));
                case "release" -> backend.release(claim(words)) ? "yes" : "no";
                case "renew" -> {
                    Renewal renewal = backend.renew(List.of(grant(words)));
                    yield renewal.live().isEmpty() && renewal.ended().isEmpty()
                            ? "unknown"
                            : text(renewal.live().stream().findFirst());
                }
                case "clock" -> Long.toString(System.currentTimeMillis());
                case "connected" -> hasTcpConnection() ? "yes" : "no";
                default -> throw new IllegalArgumentException("unknown command");
            };
        } catch (RuntimeException e) {
            return "error " + Claim.printable(e.toString());
        }
    }

    /** Whether this process has a TCP socket. True if the system does not say. */
    private static boolean hasTcpConnection() {
        try (Stream<Path> files = Files.list(Path.of("/proc/self/fd"))) {
            Set<String> open = new HashSet<>();
            for (Path file : files.toList()) {
                try {
                    open.add(Files.readSymbolicLink(file).toString());
                } catch (NoSuchFileException e) {
                    // The file was closed meanwhile.
                }
            }
            for (Path table : List.of(Path.of("/proc/self/net/tcp"), Path.of("/proc/self/net/tcp6"))) {
                // The tenth column is the socket's inode.
                if (Files.exists(table)
                        && Files.readAllLines(table).stream()
                                .anyMatch(row ->
                                        open.contains("socket:[" + row.trim().split(" +", -1)[9] + "]"))) {
                    return true;
                }
            }
            return false;
        } catch (IOException e) {
            return true;
        }
    }

    /** The TCK's own names contain no space, and neither does any owner id. */
    static String text(Claim claim) {
        return claim.name() + " " + claim.owner() + " " + claim.lease();
    }

    static String text(Grant grant) {
        return text(grant.claim()) + " " + grant.lease() + " " + grant.token() + " " + grant.since();
    }

    private static String text(Optional<Grant> grant) {
        return grant.map(BackendProcess::text).orElse("no");
    }

    private static Claim claim(Iterator<String> words) {
        return Claim.of(words.next(), words.next(), Duration.parse(words.next()));
    }

    static Grant grant(Iterator<String> words) {
        return claim(words)
                .granted(Duration.parse(words.next()), Long.parseLong(words.next()), Long.parseLong(words.next()));
    }
}
