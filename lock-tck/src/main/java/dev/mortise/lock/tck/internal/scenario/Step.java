package dev.mortise.lock.tck.internal.scenario;

import dev.mortise.lock.tck.Fault;
import java.util.List;
import java.util.Locale;

/**
 * One step of a scenario, as plain data. A step that does not apply at its position, such as a release by a client that
 * holds nothing, does nothing, so any subset of a scenario is also a scenario. The text form is {@code kind client name
 * amount}, with only the fields that the kind needs.
 *
 * @param client 0 to 2
 * @param name the lock, from 0, written as a to z; or the fault
 * @param amount thousandths of the lease, unless the kind defines it otherwise
 */
public record Step(Kind kind, int client, int name, int amount) {
    public enum Kind {
        /** A new attempt, with a new owner; {@code amount} is the patience. */
        ACQUIRE("cna"),
        /** As {@link #ACQUIRE}, with a lease that outlasts the scenario. */
        ACQUIRE_LONG("cn"),
        /** The same attempt, sent again. */
        AGAIN("cn"),
        /**
         * Renews the client's latest grant of the name, or the one {@code amount} grants earlier, even if it has ended.
         */
        RENEW("cna"),
        /** Renews the client's latest grants of all names in one call. */
        RENEW_ALL("c"),
        /** Releases the client's latest attempt, or the one {@code amount} attempts earlier. */
        RELEASE("cna"),
        /** Releases the client's latest attempt and offers the lock to a new one, in one call. */
        HAND_OFF("cn"),
        /** A release by an owner that never acquired the lock. */
        FOREIGN_RELEASE("cn"),
        /** A renewal by an owner that never acquired the lock, with the token of the latest grant. */
        FOREIGN_RENEW("cn"),
        /** An adopt of a grant that has the token of the latest one, but another owner. */
        FOREIGN_ADOPT("cn"),
        /** The client adopts the latest grant of the name, with a new heir. */
        ADOPT("cn"),
        ADOPT_LONG("cn"),
        /** Renews the client's latest grant, and leaves it as a ticket. */
        DETACH("cn"),
        /** The latest heir repeats its adopt. */
        ADOPT_AGAIN("cn"),
        /** A second heir tries to adopt the grant that the latest heir adopted. */
        ADOPT_SECOND("cn"),
        /** Advances the mark; {@code amount} is an index into {@link MarkModel.Move}. */
        ADVANCE("cna"),
        MARK("cn"),
        HOLDER("cn"),
        /** Lists the locks that start with the name, up to {@code amount} unless that is zero. */
        LIST("cna"),
        /** All clients acquire at the same time. */
        RACE("n"),
        /** An administrator ends the claim. */
        EVICT("n"),
        WAIT("a"),
        /**
         * Waits for the lease that ends first: until {@code -amount} before its end if the amount is negative,
         * otherwise until {@code amount} after its latest declared expiry.
         */
        EDGE("a"),
        /** Delays responses by {@code amount} from now on; zero ends the delay. */
        SLOW("a"),
        /** Drops the response to the next call. */
        LOSE(""),
        /**
         * Blocks requests for the name in the store, until the time that {@link #EDGE} gives for the name's first lease
         * to end, or for {@code amount} if it has no lease. Ends any earlier block.
         */
        HOLD_UP("na"),
        /** The holder reads the resource, which checks its token. */
        READ("cn"),
        /** The holder writes a value based on its latest read. */
        WRITE("cn"),

        // These four apply to the whole scenario, wherever they stand.
        /** Reads the holders, the marks and the listing after every step. */
        WATCH(""),
        /** Selects the similar names with this index in {@link Names}. */
        NAMES("a"),
        /** Selects similar owners for the first two attempts. */
        OWNERS("a"),
        /** Selects an extreme length for the long leases. */
        LEASES("a"),

        /** Drops the response to this request of the next step, counted from 1. Zero lets the {@code Faults} choose. */
        CUT("a"),
        /**
         * Delays this request of the next step or, if negative, its response. Meanwhile client 1 advances the mark, and
         * acquires the lock as soon as it is free. The first request of a read is delayed until the call gives up.
         */
        STALL("a"),
        /** Acquires, and waits until that claim has expired. */
        EXPIRE("cn"),
        /**
         * Tries to acquire each lock shortly before its short lease ends. Then waits beyond those leases, and reads and
         * tries every lock.
         */
        CHECK(""),

        // The remaining kinds apply only to clients with an engine.
        /** Kills the client's process and starts a replacement. */
        KILL("c"),
        /**
         * Injects the fault whose index in {@link Fault} is {@code name}, and ends it after {@code amount}. A fault
         * waits for the previous one to end; the following steps continue meanwhile.
         */
        FAULT("fa"),
        /**
         * Sets what the simulated network does to the client's next call; {@code amount} is an index into
         * {@code SimulatedClient.Fate}.
         */
        FATE("ca"),
        /** Pauses the client's process for {@code amount}. */
        STOP("ca"),
        /** The client's waiters give up. */
        CANCEL("c");

        private final String needs;

        Kind(String needs) {
            this.needs = needs;
        }

        boolean needs(char what) {
            return needs.indexOf(what) >= 0;
        }
    }

    /** The faults, indexed as in the {@code name} of a fault step. */
    private static final List<Fault> FAULTS = List.of(Fault.values());

    public Step {
        client = kind.needs('c') ? client : 0;
        name = kind.needs('n') || kind.needs('f') ? name : 0;
        amount = kind.needs('a') ? amount : 0;
    }

    static Step parse(String line) {
        String[] words = line.trim().split("\\s+", -1);
        Kind kind = Kind.valueOf(words[0].toUpperCase(Locale.ROOT).replace('-', '_'));
        int next = 1;
        int client = kind.needs('c') ? Integer.parseInt(words[next++]) : 0;
        int name = 0;
        if (kind.needs('n')) {
            name = words[next++].charAt(0) - 'a';
        } else if (kind.needs('f')) {
            name = FAULTS.indexOf(
                    Fault.valueOf(words[next++].toUpperCase(Locale.ROOT).replace('-', '_')));
        }
        int amount = kind.needs('a') && next < words.length ? Integer.parseInt(words[next]) : 0;
        return new Step(kind, client, name, amount);
    }

    /** Creates a fault step that lasts {@code amount} thousandths of a lease. */
    static Step fault(Fault fault, int amount) {
        return new Step(Kind.FAULT, 0, FAULTS.indexOf(fault), amount);
    }

    public Fault fault() {
        return FAULTS.get(name);
    }

    /** Returns the constant's spelling in a script. */
    public static String word(Enum<?> constant) {
        return constant.name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    public Step with(int client, int name, int amount) {
        return new Step(kind, client, name, amount);
    }

    @Override
    public String toString() {
        StringBuilder text = new StringBuilder(word(kind));
        if (kind.needs('c')) {
            text.append(' ').append(client);
        }
        if (kind.needs('n')) {
            text.append(' ').append((char) ('a' + name));
        }
        if (kind.needs('f')) {
            text.append(' ').append(word(fault()));
        }
        if (kind.needs('a') && (amount != 0 || !kind.needs('n'))) {
            text.append(' ').append(amount);
        }
        return text.toString();
    }
}
