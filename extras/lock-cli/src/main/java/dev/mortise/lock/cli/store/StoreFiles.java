package dev.mortise.lock.cli.store;

import dev.mortise.lock.cli.console.Environment;
import dev.mortise.lock.cli.console.Failure;
import dev.mortise.lock.cli.console.Text;
import dev.mortise.lock.internal.Inputs;
import dev.mortise.lock.internal.UriText;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Stores that are files on this machine. */
public final class StoreFiles {
    private static final Pattern SQLITE = Pattern.compile("(?is)(jdbc:sqlite:)(?!:|file:)(.+)");
    private static final Pattern RELATIVE_H2 = Pattern.compile("(?is)(jdbc:h2:(?:file:)?)(\\.\\.?/.+)");

    // The bytes of a database file that SQLite's readers lock.
    private static final long SHARED_FIRST = 0x40000002;
    private static final long SHARED_SIZE = 510;

    /** Stays open until the process exits, because closing a file drops all of the process's locks on it. */
    private static @Nullable FileChannel reading;

    private StoreFiles() {}

    /**
     * Returns the default store's file in the XDG state directory, which it creates if necessary.
     *
     * @param runs false for a command that only looks, which must not take another user's store for root
     */
    static Path defaultFile(boolean runs) throws Failure {
        String state = Environment.variable("XDG_STATE_HOME");
        Path folder;
        // The XDG specification says to ignore a relative path.
        if (state != null && state.startsWith("/")) {
            folder = Inputs.path(state).resolve("mortise");
        } else {
            String home = Environment.variable("HOME");
            if (home == null || !home.startsWith("/")) {
                throw new Failure(
                        Failure.USAGE,
                        "no folder for the default store: HOME is not set; set it or XDG_STATE_HOME, or name a store with"
                                + " --store");
            }
            folder = Inputs.path(home).resolve(".local/state/mortise");
        }
        if (folder.toString().indexOf('?') >= 0) {
            throw new Failure(
                    Failure.USAGE,
                    "the path of the default store, " + Text.quoted(folder.toString())
                            + ", contains a ?, which is not allowed in a store's URL; choose another store"
                            + " with --store");
        }
        Path file = folder.resolve("locks.db");
        try {
            if (!runs && Files.notExists(file) && isRootInAnothersFolder(folder)) {
                throw new Failure(
                        Failure.UNAVAILABLE,
                        "the default store " + Text.quoted(file.toString())
                                + " does not exist, and the owner of its folder could not use one that root creates;"
                                + " run as that user, or name a store with --store");
            }
            if (!Files.isDirectory(folder)) {
                Files.createDirectories(
                        folder, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
            }
        } catch (IOException e) {
            String reason = e.getClass().getSimpleName().replace("Exception", "");
            if (e instanceof FileSystemException f && f.getReason() != null) {
                reason = f.getReason();
            }
            throw new Failure(
                    Failure.UNAVAILABLE,
                    "the folder of the default store, " + Text.quoted(folder.toString()) + ", cannot be created: "
                            + reason + "; create it, set XDG_STATE_HOME, or choose another store with --store",
                    e);
        }
        return file;
    }

    /** Detects {@code sudo -E}, which keeps the user's {@code HOME}. */
    private static boolean isRootInAnothersFolder(Path folder) throws IOException {
        Path parent = folder.getParent();
        return (parent != null && Files.notExists(folder))
                ? isRootInAnothersFolder(parent)
                : ("root".equals(System.getProperty("user.name"))
                        && !Files.getOwner(folder).getName().equals("root"));
    }

    /** Makes the URI's file paths absolute, for a process in another working directory. */
    static UriText absolute(UriText uri) {
        UriText result = uri;
        for (Pattern pattern : List.of(SQLITE, RELATIVE_H2)) {
            Matcher file = pattern.matcher(uri.base());
            if (file.matches()) {
                result = uri.withBase(file.group(1) + Inputs.path(file.group(2)).toAbsolutePath());
            }
        }
        for (String name : uri.names()) {
            String path = name.endsWith("-file") || name.equals("trust") || name.equals("identity")
                    ? uri.get(name).orElse("")
                    : "";
            if (!path.isEmpty()) {
                result = result.with(name, Inputs.path(path).toAbsolutePath().toString());
            }
        }
        return result;
    }

    /** Returns a URI whose opening creates no database file. Throws if an SQLite file does not exist. */
    public static String existing(String uri) throws Failure {
        UriText text = UriText.of(uri);
        Matcher file = SQLITE.matcher(text.base());
        if (file.matches() && Files.notExists(Inputs.path(file.group(2)))) {
            throw new Failure(
                    Failure.UNAVAILABLE,
                    "the store " + Text.quoted(file.group(2))
                            + " does not exist; check the path (mortise run creates the file)");
        }
        if (file.matches() && !Files.isWritable(Inputs.path(file.group(2)))) {
            keepLog(Inputs.path(file.group(2)));
        }
        boolean creates = text.scheme().equals("jdbc:h2")
                && !text.settings().toUpperCase(Locale.ROOT).contains("IFEXISTS");
        return creates ? text.text() + ";IFEXISTS=TRUE" : uri;
    }

    /**
     * Takes SQLite's own read lock early. Otherwise the last writer could remove the -wal and -shm files after the
     * backend has found them, and this reader would create them again as the wrong user.
     */
    private static void keepLog(Path file) {
        try {
            if (Files.isRegularFile(file)) {
                reading = FileChannel.open(file);
                reading.tryLock(SHARED_FIRST, SHARED_SIZE, true);
            }
        } catch (IOException e) {
            // The backend reports a file that cannot be read.
        }
    }
}
