-- The tables of Mortise in a MySQL database, format 1. They are the same as in mariadb.sql, which describes the columns.
-- Mortise creates mortise_lock on first use, unless create-table is false. Create the other two yourself if you use them.
-- A client needs SELECT, INSERT and UPDATE on each, and DELETE to prune mortise_lock and mortise_fence.

CREATE TABLE IF NOT EXISTS mortise_lock (
    name varchar(1536) CHARACTER SET ascii COLLATE ascii_bin NOT NULL PRIMARY KEY,
    format int NOT NULL,
    strategy varchar(16) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
    token bigint NOT NULL CHECK (token > 0),
    owner varchar(128) CHARACTER SET ascii COLLATE ascii_bin,
    lease_ms bigint NOT NULL,
    until_ms bigint NOT NULL
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC;

CREATE TABLE IF NOT EXISTS mortise_fence (
    resource varchar(1536) CHARACTER SET ascii COLLATE ascii_bin NOT NULL PRIMARY KEY,
    token bigint NOT NULL CHECK (token > 0)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC;

CREATE TABLE IF NOT EXISTS mortise_transaction_lock (
    name varchar(1536) CHARACTER SET ascii COLLATE ascii_bin NOT NULL PRIMARY KEY
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC;
