package dev.mortise.lock.internal.config;

import dev.mortise.lock.internal.UriText;
import java.io.File;
import java.util.function.Supplier;

/** A password file that may be replaced while a client runs. Thread-safe. */
final class SecretFile implements Supplier<String> {
    private final String option;
    private final String file;

    /** A pipe can be read only once, and a second read could block. */
    private final boolean regular;

    private String last;
    private boolean failing;

    /** @throws IllegalArgumentException if the file cannot be read now */
    SecretFile(String option, String file) {
        this.option = option;
        this.file = file;
        regular = new File(UriText.strip(file)).isFile();
        last = TextFile.readSecret(option, file);
    }

    synchronized String last() {
        return last;
    }

    /** Keeps the last value while the file is missing or empty, as it can be in the middle of a rotation. */
    @Override
    public synchronized String get() {
        if (regular) {
            try {
                last = TextFile.readSecret(option, file);
                failing = false;
            } catch (IllegalArgumentException e) {
                if (!failing) {
                    System.getLogger(SecretFile.class.getName())
                            .log(System.Logger.Level.WARNING, e.getMessage() + "; the previous password stays in use");
                }
                failing = true;
            }
        }
        return last;
    }
}
