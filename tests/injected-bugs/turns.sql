-- Inserts are serialized: each holds an advisory lock until its transaction ends.
CREATE TABLE users (id serial PRIMARY KEY, name text NOT NULL, turn text DEFAULT pg_advisory_xact_lock(1)::text);
