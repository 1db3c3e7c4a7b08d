package dev.mortise.lock.tck.internal.process;

import dev.mortise.lock.tck.ProtectedResource;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HexFormat;
import java.util.OptionalLong;

/**
 * A resource with one file per lock, which holds the largest token seen and the number. It must survive killed
 * processes but not a machine crash, so it never syncs to disk.
 */
public class FileResource implements ProtectedResource {
    private final Path folder;

    public FileResource(String folder) {
        this.folder = Path.of(folder);
    }

    public boolean admits(long token, long largest) {
        return token >= largest;
    }

    @Override
    public OptionalLong read(String name, long token) throws IOException {
        long seen = access(name, token, 0);
        return seen < 0 ? OptionalLong.empty() : OptionalLong.of(seen);
    }

    @Override
    public boolean write(String name, long token, long value) throws IOException {
        return access(name, token, value) >= 0;
    }

    /**
     * Reads the number, and replaces it if {@code value} is positive.
     *
     * @return the previous number, or -1 if the token was rejected
     */
    private synchronized long access(String name, long token, long value) throws IOException {
        Path path = folder.resolve("resource-" + HexFormat.of().formatHex(name.getBytes(StandardCharsets.UTF_8)));
        try (FileChannel file = FileChannel.open(
                        path, StandardOpenOption.CREATE, StandardOpenOption.READ, StandardOpenOption.WRITE);
                FileLock alone = file.lock()) {
            ByteBuffer content = ByteBuffer.allocate(2 * Long.BYTES);
            boolean empty = file.read(content, 0) < content.capacity();
            long largest = empty ? 0 : content.getLong(0);
            long before = empty ? 0 : content.getLong(Long.BYTES);
            if (!admits(token, largest)) {
                return -1;
            }
            // Use a single write, so that a kill cannot leave a partial update.
            content.clear();
            content.putLong(Math.max(token, largest)).putLong(value > 0 ? value : before);
            file.write(content.flip(), 0);
            return before;
        }
    }
}
