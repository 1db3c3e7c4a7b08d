package dev.mortise.lock.cli.release;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.mortise.lock.FileFence;
import dev.mortise.lock.LockClient;
import java.io.IOException;
import java.nio.file.Path;

/** The command of {@link Application} that needs the fourth release or a later one. It appends its token to a fenced file. */
final class FileCommands implements Application.Commands {
    @Override
    public Object execute(LockClient locks, String name, String[] words) throws IOException {
        long token = Long.parseLong(words[1]);
        FileFence file = new FileFence(Path.of(words[2]));
        try {
            String text = new String(file.read(token).orElse(new byte[0]), UTF_8) + "[" + token + "]";
            file.replace(token, text.getBytes(UTF_8));
            return text;
        } catch (FileFence.StaleTokenException e) {
            return "stale";
        }
    }
}
