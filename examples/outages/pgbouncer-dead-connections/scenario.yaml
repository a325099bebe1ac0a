scenario: pgbouncer-dead-connections
description: >
  PgBouncer and PostgreSQL are partitioned for a minute. The pooled connections stay stuck long after the partition
  heals.

system:
  compose: docker-compose.yml
  use: {app: installed, pgbouncer: installed, db: installed}

clients:
  - {name: users, get: http://localhost:8080/, rate: 4/s, timeout: 5s}

phases:
  - phase: baseline
    for: 10s
  - phase: cut off
    for: 60s
    steps:
      - {partition: {between: pgbouncer, and: db}, for: 60s}
  - phase: recovered
    for: 60s

invariants:
  - recovers: {within: 10s}
expected: {failures: [recovers]}

variants:
  fixed:
    description: PgBouncer closes connections that are unresponsive for 5 s.
    system: {environment: {INI: fixed}}
    expected: {verdict: passed, failures: []}
