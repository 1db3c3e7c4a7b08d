package dev.mortise.lock.cli;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;

/**
 * Runs a command under a file lock: {@code java BuildLock.java FILE COMMAND...}. A POSIX shell has no lock that is
 * released when its holder is killed. {@code ./mortise} runs this source file before anything is built, so it may use
 * only the JDK.
 */
final class BuildLock {
    private BuildLock() {}

    public static void main(String[] args) throws IOException, InterruptedException {
        try (FileChannel file =
                FileChannel.open(Path.of(args[0]), StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
            if (file.tryLock() == null) {
                System.err.println("mortise: waiting for another mortise process to finish building ...");
                file.lock();
            }
            ProcessBuilder command = new ProcessBuilder(Arrays.copyOfRange(args, 1, args.length));
            System.exit(command.inheritIO().start().waitFor());
        }
    }
}
