CREATE TABLE orders (id serial PRIMARY KEY, reference bigint, fruit text NOT NULL, price integer NOT NULL, at timestamptz DEFAULT now());
