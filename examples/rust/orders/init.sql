CREATE TABLE outbox (id text PRIMARY KEY);
CREATE TABLE shipments (order_id text NOT NULL);
