-- Mortise's tables for SQLite, format 1. Mortise creates each from this file on first use. Run the file yourself
-- (sqlite3 FILE < sqlite.sql) if the application may not create tables.
--
-- Names are stored as printable ASCII. A space, a percent sign and every other UTF-8 byte are written as %XX.
-- Times are milliseconds since 1970 by the machine's clock.

-- One row per name. A released lock keeps its row, which stores the last token, until it is pruned.
--   format    the version of this layout, 1; rows of another version are refused
--   strategy  the strategy of the latest grant, table or advisory; either may take over a free row
--   token     the fencing token of the latest grant
--   owner     the owner id of the latest grant; NULL after its release
--   lease_ms  the length of the latest grant's lease
--   until_ms  when the lease expires unless it is renewed; the lock is then free, even if owner is set
CREATE TABLE IF NOT EXISTS mortise_lock (
    name TEXT NOT NULL PRIMARY KEY,
    format INTEGER NOT NULL,
    strategy TEXT NOT NULL,
    token INTEGER NOT NULL CHECK (typeof(token) = 'integer' AND token > 0),
    owner TEXT,
    lease_ms INTEGER NOT NULL,
    until_ms INTEGER NOT NULL
) WITHOUT ROWID;

-- JdbcFence: one row per protected resource, with the largest token that it has seen.
CREATE TABLE IF NOT EXISTS mortise_fence (
    resource TEXT NOT NULL PRIMARY KEY,
    token INTEGER NOT NULL CHECK (typeof(token) = 'integer' AND token > 0)
) WITHOUT ROWID;
