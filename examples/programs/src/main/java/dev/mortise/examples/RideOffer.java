package dev.mortise.examples;

import dev.mortise.examples.Http.Reply;
import dev.mortise.lock.LockClient;
import dev.mortise.lock.Reservation;
import dev.mortise.lock.Reservation.Result;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;

/**
 * An HTTP dispatcher that offers rides to drivers. A ride goes to one driver, and a driver sees one offer at a time. An
 * offer is accepted or declined on any dispatcher, or times out.
 */
public final class RideOffer {
    private static final String TABLE = "offers (id TEXT, ride TEXT, driver TEXT, reservation TEXT, state TEXT)";
    private static final String ASSIGNED = "SELECT 1 FROM offers WHERE state = 'accepted' AND (ride = ? OR driver = ?)";
    private static final String END = "UPDATE offers SET state = ?1 WHERE id = ?2 AND state = 'open'"
            + " AND (?1 <> 'accepted' OR NOT EXISTS (SELECT 1 FROM offers other WHERE other.state = 'accepted'"
            + " AND (other.ride = offers.ride OR other.driver = offers.driver)))";

    private final LockClient locks;
    private final Database database;
    private final Duration time;

    private RideOffer(LockClient locks, Database database, Duration time) {
        this.locks = locks;
        this.database = database;
        this.time = time;
    }

    public static void main(String[] args) throws Exception {
        Options.run(args, Map.of("--hold", "1m"), options -> {
            RideOffer offers =
                    new RideOffer(options.connectWithHandover(), options.database(TABLE), options.duration("--hold"));
            Http http = new Http();
            http.route("POST", "/offer/", (pair, body) -> {
                String[] ids = pair.split("/", -1);
                if (ids.length != 2 || List.of(ids).contains("")) {
                    throw new IllegalArgumentException("use POST /offer/RIDE/DRIVER");
                }
                return offers.open("ride/" + ids[0], "driver/" + ids[1]);
            });
            http.route("POST", "/accept/", (offer, body) -> offers.end(offer, "accepted"));
            http.route("POST", "/decline/", (offer, body) -> offers.end(offer, "declined"));
            http.start(
                    "dispatcher",
                    "offer=$(curl -s -X POST URL/offer/1/ann)",
                    "curl -X POST URL/accept/$offer",
                    "curl -X POST URL/decline/$offer");
        });
    }

    private Reply open(String ride, String driver) throws InterruptedException, SQLException {
        String offer = UUID.randomUUID().toString();
        Optional<Reservation> reserved = locks.all(ride, driver).tryReserve(time, (id, leases) -> {
            if (database.exists(leases, ASSIGNED, ride, driver)) {
                return false;
            }
            database.execute(leases, "INSERT INTO offers VALUES (?, ?, ?, ?, 'open')", offer, ride, driver, id);
            return true;
        });
        return reserved.isPresent() ? Reply.ok(offer) : Reply.conflict("the ride or the driver is taken");
    }

    /** Replies with the offer's final state, so a repeated request gets the same reply. */
    private Reply end(String offer, String answer) throws InterruptedException, SQLException {
        String id = read("reservation", offer);
        Result result = locks.reservation(id)
                .withPatience(Duration.ofSeconds(2))
                .complete(leases -> database.execute(leases, END, answer, offer));
        if (result == Result.ENDED) {
            database.execute(List.of(), END, "timed out", offer);
        }
        String state = read("state", offer);
        if (state.equals("open")) {
            return Reply.RETRY;
        }
        return state.equals(answer) ? Reply.ok(state) : Reply.conflict(state);
    }

    private String read(String column, String offer) throws SQLException {
        return database.execute(List.of(), "SELECT " + column + " FROM offers WHERE id = ?", offer).stream()
                .findFirst()
                .orElseThrow(() -> new IllegalArgumentException("there is no such offer"));
    }
}
