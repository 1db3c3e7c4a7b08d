package dev.mortise.lock.cli.release;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.jdbc.JdbcFence;
import java.sql.Connection;
import java.sql.DriverManager;
import java.time.Duration;

/** Adds the fence's record of finished work to {@link RecipeCommands}. Release 6.0.0 lacks its API. */
final class DoneCommands implements Application.Commands {
    private final RecipeCommands others = new RecipeCommands();

    public static void main(String[] args) throws Exception {
        Application.serve(args, new DoneCommands());
    }

    /** {@code handle NAME URL} records the work, and returns whether it was done before. */
    @Override
    public Object execute(LockClient locks, String name, String[] words) throws Exception {
        if (!words[0].equals("handle")) {
            return others.execute(locks, name, words);
        }
        try (Connection transaction = DriverManager.getConnection(words[2], "test", "")) {
            transaction.setAutoCommit(false);
            boolean isDone = new JdbcFence().isDone(transaction, name);
            new JdbcFence().recordDone(transaction, name, Duration.ofMinutes(10));
            transaction.commit();
            return isDone;
        }
    }
}
