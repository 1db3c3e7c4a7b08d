-- Mortise's tables for MariaDB 10.6 or later, format 1. Mortise creates mortise_lock from this file on first use. Run the
-- file yourself (mariadb app < mariadb.sql) if the application may not create tables, or if you use the other two. A client
-- needs SELECT, INSERT and UPDATE on the tables, and DELETE to prune mortise_lock and mortise_fence:
--   GRANT SELECT, INSERT, UPDATE, DELETE ON app.mortise_lock TO 'some_user'@'%';
--
-- Names are stored as printable ASCII. A space, a percent sign and every other UTF-8 byte are written as %XX.
-- Names are compared byte by byte, whatever the database's collation.
-- Times are milliseconds since 1970 by the server's clock, independent of time zones.

-- One row per name. A released lock keeps its row, which stores the last token, until it is pruned.
--   format    the version of this layout, 1; rows of another version are refused
--   strategy  the strategy of the latest grant, table or advisory; either may take over a free row
--   token     the fencing token of the latest grant
--   owner     the owner id of the latest grant; NULL after its release
--   lease_ms  the length of the latest grant's lease
--   until_ms  when the lease expires unless it is renewed; the lock is then free, even if owner is set
CREATE TABLE IF NOT EXISTS mortise_lock (
    name varchar(1536) CHARACTER SET ascii COLLATE ascii_bin NOT NULL PRIMARY KEY,
    format int NOT NULL,
    strategy varchar(16) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
    token bigint NOT NULL CHECK (token > 0),
    owner varchar(128) CHARACTER SET ascii COLLATE ascii_bin,
    lease_ms bigint NOT NULL,
    until_ms bigint NOT NULL
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC;

-- JdbcFence: one row per protected resource, with the largest token that it has seen.
CREATE TABLE IF NOT EXISTS mortise_fence (
    resource varchar(1536) CHARACTER SET ascii COLLATE ascii_bin NOT NULL PRIMARY KEY,
    token bigint NOT NULL CHECK (token > 0)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC;

-- JdbcTransactionLock: one row per name, inserted on first use. A transaction locks the row until it ends.
CREATE TABLE IF NOT EXISTS mortise_transaction_lock (
    name varchar(1536) CHARACTER SET ascii COLLATE ascii_bin NOT NULL PRIMARY KEY
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC;
