CREATE TABLE IF NOT EXISTS account (id varchar(255) PRIMARY KEY, balance bigint NOT NULL);
CREATE TABLE IF NOT EXISTS report (written timestamp with time zone NOT NULL, token bigint NOT NULL);
