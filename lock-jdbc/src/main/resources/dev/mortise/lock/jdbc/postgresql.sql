-- Mortise's tables for PostgreSQL 14 or later, format 1. Mortise creates mortise_lock from this file on first use. Run the
-- file yourself (psql -f postgresql.sql) if the application may not create tables, or if you use mortise_fence. A client
-- needs USAGE on the schema, and SELECT, INSERT and UPDATE on the tables, and DELETE to prune them:
--   GRANT SELECT, INSERT, UPDATE, DELETE ON mortise_lock, mortise_fence TO some_role;
--
-- Names are stored as printable ASCII. A space, a percent sign and every other UTF-8 byte are written as %XX.
-- Names are compared byte by byte, whatever the database's collation.
-- Times are milliseconds since 1970 by the server's clock.

-- One row per name. A released lock keeps its row, which stores the last token, until it is pruned. Pages are left half empty, so
-- that an updated row fits on the same page.
--   format    the version of this layout, 1; rows of another version are refused
--   strategy  the strategy of the latest grant, table or advisory; either may take over a free row
--   token     the fencing token of the latest grant
--   owner     the owner id of the latest grant; NULL after its release
--   lease_ms  the length of the latest grant's lease
--   until_ms  when the lease expires unless it is renewed; the lock is then free, even if owner is set
CREATE TABLE IF NOT EXISTS mortise_lock (
    name text COLLATE "C" NOT NULL PRIMARY KEY,
    format integer NOT NULL,
    strategy text COLLATE "C" NOT NULL,
    token bigint NOT NULL CHECK (token > 0),
    owner text COLLATE "C",
    lease_ms bigint NOT NULL,
    until_ms bigint NOT NULL
) WITH (fillfactor = 50);

-- JdbcFence: one row per protected resource, with the largest token that it has seen.
CREATE TABLE IF NOT EXISTS mortise_fence (
    resource text COLLATE "C" NOT NULL PRIMARY KEY,
    token bigint NOT NULL CHECK (token > 0)
) WITH (fillfactor = 50);
