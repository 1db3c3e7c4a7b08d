package dev.mortise.lock.internal.config;

import dev.mortise.lock.internal.Inputs;
import dev.mortise.lock.internal.UriText;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.util.List;

/** Reads a small configuration file. */
public final class TextFile {
    private static final int MAX_BYTES = 4 << 20;

    private TextFile() {}

    /** Errors name the option and the file, but never the content. */
    public static String read(String option, String file, Charset encoding) {
        try (InputStream in = Files.newInputStream(Inputs.path(UriText.strip(file)))) {
            byte[] bytes = in.readNBytes(MAX_BYTES + 1);
            if (bytes.length > MAX_BYTES) {
                throw invalid(option, "of more than 4 MiB", file);
            }
            String text = encoding.newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
            return text.startsWith("\ufeff") ? text.substring(1) : text;
        } catch (CharacterCodingException e) {
            throw invalid(option, "in an unknown encoding (save it as UTF-8)", file);
        } catch (IOException e) {
            throw invalid(option, "that cannot be read (" + e.getClass().getSimpleName() + ")", file);
        }
    }

    /** The file's only line. Spaces are kept, because a password may have them. */
    public static String readSecret(String option, String file) {
        String text = read(option, file, StandardCharsets.UTF_8);
        if (text.contains("\0")) {
            // UTF-16 without a byte order mark can be valid UTF-8, and would give a wrong password.
            throw invalid(option, "with a NUL character (save it as UTF-8)", file);
        }
        List<String> lines =
                text.lines().filter(line -> !line.isBlank()).limit(2).toList();
        if (lines.size() != 1) {
            throw invalid(
                    option,
                    (lines.isEmpty() ? "that is empty" : "with several lines") + " (it must hold the password alone)",
                    file);
        }
        return Inputs.limited("the password in option " + option, lines.get(0));
    }

    static IllegalArgumentException invalid(String option, String what, String file) {
        return new IllegalArgumentException("option " + option + " names a file " + what + ": " + Inputs.shown(file));
    }
}
