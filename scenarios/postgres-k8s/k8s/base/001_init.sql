-- Runs once, when the primary's volume is empty.

-- No standby exists yet, so a synchronous commit would block.
SET synchronous_commit TO local;

CREATE ROLE repl WITH REPLICATION LOGIN PASSWORD 'repl';

CREATE TABLE users (
    id serial PRIMARY KEY,
    name text NOT NULL
);

INSERT INTO users (name) VALUES ('Alice'), ('Bob'), ('Carol');
