package dev.mortise.lock;

import dev.mortise.lock.internal.Ids;
import dev.mortise.lock.internal.TokenEpochs;
import dev.mortise.lock.spi.Claim;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Reads and replaces one file, and refuses a token that is older than one that it has seen. Immutable and thread-safe.
 *
 * <pre>{@code
 * FileFence report = new FileFence(Path.of("report.txt"));
 * locks.lock("report").run(lease -> report.replace(lease.token(), update(report.read(lease.token()))));
 * }</pre>
 *
 * <p>The largest token is the name of an empty file in the folder {@code FILE.fence}, beside the file. A caller renames it
 * to its own token, and then deletes the drafts of older holders in that folder. A writer creates its draft before it
 * checks the token, and finally renames the draft to the file. An older writer therefore finishes before the newer holder
 * reads, or has lost its draft. No caller waits for another, so a paused one blocks nobody.
 *
 * <p>All callers must use the tokens of one exclusive lock. The file system must rename atomically, and show every change of a
 * folder to all callers at once. Each call updates the token's modification time, so a job that deletes old files
 * spares a token in use. A kill can leave an unused entry {@code .fence-*} beside the file, which you can delete while no
 * caller runs.
 *
 * <p>Several users can share the file:
 *
 * <ul>
 *   <li>The new file keeps the old one's mode. It keeps the group if the caller is a member, or if the file's folder has
 *       that group and the setgid bit ({@code chmod g+s}). It keeps the owner if the caller is root. It loses an access
 *       control list, so set a default list on the file's folder instead.
 *   <li>The token's folder must be writable for every caller, readers too. The first call gives it the mode, group and
 *       owner of the file's folder, within the same limits. Later calls leave these alone.
 *   <li>In a sticky folder (mode 1777), the token's folder is writable only for its creator and for those who may write
 *       the file at the first call. Let one of those make that call.
 * </ul>
 */
public final class FileFence {
    private static final Pattern ENTRY = Pattern.compile("([1-9][0-9]{0,18})(\\..+\\.draft)?");
    private static final int MOST_LINKS = 40;

    /** A listing can miss a token that is being renamed. */
    private static final int MOST_LISTINGS = 100;

    /** A channel copies each transfer through a buffer outside the heap, which the thread then keeps. */
    private static final int SLICE = 64 << 10;

    private final Path path;

    /** Does no I/O. The file need not exist, but its folder must. A symbolic link is followed. */
    public FileFence(Path file) {
        path = file.toAbsolutePath();
    }

    /** The file has seen a later holder of the lock. Nothing was changed; abandon the work. */
    public static final class StaleTokenException extends RuntimeException {
        private static final long serialVersionUID = 1;

        private StaleTokenException(Path file, long token, long newest) {
            super(TokenEpochs.describeStale(Claim.printable(file.toString()), token, newest));
        }
    }

    /**
     * Records the token, so that no older holder can write any more, and reads the file.
     *
     * @return the content, or empty if the file does not exist
     * @throws StaleTokenException if the file has seen a larger token
     */
    public Optional<byte[]> read(long token) throws IOException {
        Path file = target();
        Path fence = fenceOf(file, token);
        enter(fence, token);
        Optional<byte[]> content;
        try {
            content = Optional.of(contentOf(file));
        } catch (NoSuchFileException e) {
            content = Optional.empty();
        }
        // The content may be that of a later holder.
        raise(fence, token);
        return content;
    }

    /**
     * Records the token, and replaces or creates the file. A crash or an {@link IOException} leaves the old or the new
     * content, whole. The new file has the old one's POSIX permissions, and its group and owner if the caller may set them.
     *
     * @throws StaleTokenException if the file has seen a larger token
     */
    public void replace(long token, byte[] content) throws IOException {
        Objects.requireNonNull(content, "content");
        Path file = target();
        Path fence = fenceOf(file, token);
        Path draft = fence.resolve(token + "." + Ids.uuid() + ".draft");
        // A caller outside the folder's group can give the draft that group only by creating it there.
        Path created =
                FileRights.lacksSetGroup(folderOf(file), fence) ? file.resolveSibling(".fence-" + Ids.uuid()) : draft;
        try {
            try (FileChannel out = FileChannel.open(created, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
                if (!created.equals(draft)) {
                    Files.move(created, draft, StandardCopyOption.ATOMIC_MOVE);
                }
                enter(fence, token);
                FileRights.copy(file, draft);
                for (int done = 0; done < content.length; ) {
                    done += out.write(slice(content, done));
                }
                out.force(true);
            }
            Files.move(draft, file, StandardCopyOption.ATOMIC_MOVE);
        } catch (NoSuchFileException e) {
            // Throws if a later holder has deleted the draft.
            raise(fence, token);
            throw e;
        } finally {
            Files.deleteIfExists(created);
            Files.deleteIfExists(draft);
        }
        sync(folderOf(file));
    }

    private static byte[] contentOf(Path file) throws IOException {
        try (FileChannel in = FileChannel.open(file)) {
            // An array cannot have the largest size, so a file that is too large fails as in Files.readAllBytes.
            byte[] content = new byte[(int) Math.min(in.size(), Integer.MAX_VALUE)];
            for (int done = 0; done < content.length; ) {
                int count = in.read(slice(content, done));
                if (count < 0) {
                    return Arrays.copyOf(content, done);
                }
                done += count;
            }
            return content;
        }
    }

    private static ByteBuffer slice(byte[] content, int from) {
        return ByteBuffer.wrap(content, from, Math.min(SLICE, content.length - from));
    }

    private Path target() throws IOException {
        Path file = path;
        for (int links = 0; links < MOST_LINKS && Files.isSymbolicLink(file); links++) {
            file = file.resolveSibling(Files.readSymbolicLink(file));
        }
        if (Files.isDirectory(file) || Files.isSymbolicLink(file)) {
            throw new FileSystemException(
                    path.toString(), null, "it is a folder or a loop of links; give a file's path");
        }
        if (!Files.isDirectory(folderOf(file))) {
            throw new NoSuchFileException(path.toString(), null, "its folder is missing; create that first");
        }
        return file;
    }

    /** Creates the folder together with its token, so that it never has two, or none. */
    private static Path fenceOf(Path file, long token) throws IOException {
        if (token <= 0) {
            throw new IllegalArgumentException("token must be positive: " + token);
        }
        Path fence = file.resolveSibling(file.getFileName() + ".fence");
        if (!Files.isDirectory(fence)) {
            Path draft = Files.createDirectory(file.resolveSibling(".fence-" + Ids.uuid()));
            Path first = draft.resolve("1");
            try {
                Files.createFile(first);
                FileRights.share(folderOf(file), file, draft, first);
                sync(draft);
                Files.move(draft, fence, StandardCopyOption.ATOMIC_MOVE);
            } catch (FileSystemException e) {
                if (Files.isRegularFile(fence)) {
                    throw new FileSystemException(fence.toString(), null, "the fence needs this name; move the file");
                }
                if (!Files.isDirectory(fence)) {
                    throw e;
                }
            } finally {
                Files.deleteIfExists(first);
                Files.deleteIfExists(draft);
            }
            sync(folderOf(file));
        }
        return fence;
    }

    private void enter(Path fence, long token) throws IOException {
        raise(fence, token);
        touch(fence.resolve(Long.toString(token)));
        for (Matcher entry : entries(fence)) {
            if (Long.parseLong(entry.group(1)) < token) {
                Files.deleteIfExists(fence.resolve(entry.group()));
            }
        }
        sync(fence);
    }

    /** Keeps a token in use from jobs that delete old files. Only its owner could set the time, but others may truncate it. */
    private static void touch(Path token) {
        try {
            FileChannel.open(
                            token,
                            StandardOpenOption.WRITE,
                            StandardOpenOption.TRUNCATE_EXISTING,
                            LinkOption.NOFOLLOW_LINKS)
                    .close();
        } catch (IOException e) {
            // A later holder has renamed it, or the caller may not write it. The fence works without the time.
        }
    }

    private void raise(Path fence, long token) throws IOException {
        Path own = fence.resolve(Long.toString(token));
        for (int listings = 0; listings < MOST_LISTINGS; listings++) {
            long newest = entries(fence).stream()
                    .filter(entry -> entry.group(2) == null)
                    .mapToLong(entry -> Long.parseLong(entry.group(1)))
                    .max()
                    .orElse(0);
            if (newest > token) {
                throw new StaleTokenException(path, token, newest);
            }
            if (newest == token) {
                return;
            }
            try {
                Files.move(fence.resolve(Long.toString(newest)), own, StandardCopyOption.ATOMIC_MOVE);
                return;
            } catch (NoSuchFileException e) {
                // Another caller has renamed it first.
            }
        }
        throw new FileSystemException(
                fence.toString(), null, "the folder has lost its token; stop all holders, and delete the folder");
    }

    private static List<Matcher> entries(Path fence) throws IOException {
        try (Stream<Path> files = Files.list(fence)) {
            return files.map(file -> ENTRY.matcher(String.valueOf(file.getFileName())))
                    .filter(Matcher::matches)
                    .toList();
        }
    }

    private static Path folderOf(Path file) {
        return Objects.requireNonNull(file.getParent());
    }

    /** Other file systems cannot open a folder. */
    private static void sync(Path folder) throws IOException {
        if (FileRights.isUnix(folder)) {
            try (FileChannel channel = FileChannel.open(folder, StandardOpenOption.READ)) {
                channel.force(true);
            }
        }
    }
}
