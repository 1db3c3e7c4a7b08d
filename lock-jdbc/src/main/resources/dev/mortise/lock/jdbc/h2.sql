-- Mortise's tables for H2 2.2 or later, format 1. Mortise creates mortise_lock from this file on first use. Run the file
-- yourself if the application may not create tables, or if you use the other two. A client needs SELECT, INSERT and
-- UPDATE on the tables, and DELETE to prune mortise_lock and mortise_fence:
--   GRANT SELECT, INSERT, UPDATE, DELETE ON mortise_lock TO some_user;
--
-- Names are stored as printable ASCII. A space, a percent sign and every other UTF-8 byte are written as %XX.
-- Times are milliseconds since 1970 by the clock of the database's machine.

-- One row per name. A released lock keeps its row, which stores the last token, until it is pruned.
--   format    the version of this layout, 1; rows of another version are refused
--   strategy  the strategy of the latest grant, table or advisory; either may take over a free row
--   token     the fencing token of the latest grant
--   owner     the owner id of the latest grant; NULL after its release
--   lease_ms  the length of the latest grant's lease
--   until_ms  when the lease expires unless it is renewed; the lock is then free, even if owner is set
CREATE TABLE IF NOT EXISTS mortise_lock (
    name VARCHAR(1536) NOT NULL PRIMARY KEY,
    format INTEGER NOT NULL,
    strategy VARCHAR(16) NOT NULL,
    token BIGINT NOT NULL CHECK (token > 0),
    owner VARCHAR(128),
    lease_ms BIGINT NOT NULL,
    until_ms BIGINT NOT NULL
);

-- JdbcFence: one row per protected resource, with the largest token that it has seen.
CREATE TABLE IF NOT EXISTS mortise_fence (
    resource VARCHAR(1536) NOT NULL PRIMARY KEY,
    token BIGINT NOT NULL CHECK (token > 0)
);

-- JdbcTransactionLock: one row per name, inserted on first use. A transaction locks the row until it ends.
CREATE TABLE IF NOT EXISTS mortise_transaction_lock (
    name VARCHAR(1536) NOT NULL PRIMARY KEY
);
