package dev.mortise.lock.cli.store;

import dev.mortise.lock.cli.console.Text;

/** Says that an answer comes from the private default store, which is another file after {@code sudo}. */
public final class DefaultStore {
    private DefaultStore() {}

    /** Prints a line if the user named no store. */
    public static void mention(Store store) {
        if (store.isDefault) {
            Text.complain("using " + describe(store) + "; name a shared store with --store or MORTISE_STORE");
        }
    }

    /** Returns the end of a message about a lock; empty if the user named a store. */
    public static String suffix(Store store) {
        return store.isDefault ? " (in " + describe(store) + ")" : "";
    }

    private static String describe(Store store) {
        return "this user's private default store, " + Text.quoted(store.uri.replaceFirst("^jdbc:sqlite:", ""));
    }
}
