scenario: asyncpg-pgbouncer
description: >
  asyncpg caches prepared statements per connection. PgBouncer assigns each transaction to any free server connection,
  where the statement may not exist.

system:
  compose: docker-compose.yml
  use: {app: installed, pgbouncer: installed, db: installed}

clients:
  - {name: users, get: http://localhost:8080/, rate: 30/s, timeout: 5s}

phases:
  - {phase: startup, for: 5s, load: off}
  - {phase: several users at a time, for: 10s, load: on}

invariants:
  - no-failed-request
expected: {failures: [no-failed-request]}

variants:
  fixed:
    description: asyncpg's statement cache is disabled.
    system: {environment: {STATEMENT_CACHE: 0}}
    expected: {verdict: passed, failures: []}
