CREATE TABLE IF NOT EXISTS mortise_fence (
    resource text COLLATE "C" NOT NULL PRIMARY KEY,
    token bigint NOT NULL CHECK (token > 0)
) WITH (fillfactor = 50);
CREATE TABLE IF NOT EXISTS counter (id text PRIMARY KEY, amount bigint NOT NULL);
CREATE TABLE IF NOT EXISTS report (written timestamptz NOT NULL, token bigint NOT NULL);
