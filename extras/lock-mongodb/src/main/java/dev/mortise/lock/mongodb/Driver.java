package dev.mortise.lock.mongodb;

import com.mongodb.MongoClientSettings;
import com.mongodb.MongoCompressor;
import com.mongodb.client.MongoDatabase;
import dev.mortise.lock.LockStoreException;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** Checks the driver and its optional libraries, which the application's build chooses. */
final class Driver {
    static final String COMPRESSORS = "the compressor snappy needs org.xerial.snappy:snappy-java, and zstd needs"
            + " com.github.luben:zstd-jni; add the library, or use compressors=zlib";

    private Driver() {}

    static void requireTimeouts(String store) {
        try {
            // One class from each jar, because their versions can differ.
            for (Class<?> type : List.of(MongoClientSettings.class, MongoDatabase.class)) {
                type.getMethod("getTimeout", TimeUnit.class);
            }
        } catch (NoSuchMethodException e) {
            throw LockStoreException.permanentFailure(
                    store,
                    "open: the MongoDB driver is too old to limit the time of a call",
                    "use version 5.2 or later of org.mongodb:mongodb-driver-sync, mongodb-driver-core and bson;"
                            + " a framework's BOM may select an older one",
                    /* mayHaveTakenEffect= */ false,
                    null);
        }
    }

    /** Requires the preferred compressor, and leaves out fallbacks that would fail if a server chose them. */
    static List<MongoCompressor> usable(List<MongoCompressor> wanted) {
        if (!wanted.isEmpty() && !isPresent(wanted.get(0))) {
            throw new IllegalArgumentException("no library for " + wanted.get(0).getName() + ": " + COMPRESSORS);
        }
        return wanted.stream().filter(Driver::isPresent).toList();
    }

    private static boolean isPresent(MongoCompressor compressor) {
        String needed = switch (compressor.getName()) {
            case "snappy" -> "org.xerial.snappy.Snappy";
            case "zstd" -> "com.github.luben.zstd.Zstd";
            default -> "java.util.zip.Deflater";
        };
        try {
            Class.forName(needed, false, MongoCompressor.class.getClassLoader());
            return true;
        } catch (ClassNotFoundException e) {
            return false;
        }
    }
}
