scenario: gocardless-lock-queue
description: >
  A migration waits for a table lock that a 20 s report holds. All later reads of the table queue behind the migration.

system:
  compose: docker-compose.yml
  use: {app: installed, db: installed}

clients:
  - {name: users, get: http://localhost:8080/payments, rate: 5/s, timeout: 5s}

phases:
  - phase: a migration
    for: 40s
    steps:
      - at: 5s
        exec: {target: db, command: [psql, -U, postgres, -c, "SELECT count(*), pg_sleep(20) FROM payments"]}
      - at: 8s
        exec: {target: db, command: [psql, -U, postgres, -c, "ALTER TABLE payments ADD currency text"]}

invariants:
  - no-failed-request
expected: {failures: [no-failed-request]}

variants:
  fixed:
    description: The migration has a lock timeout of 1 s and is retried later.
    phases:
      a migration:
        steps:
          - at: 5s
            exec: {target: db, command: [psql, -U, postgres, -c, "SELECT count(*), pg_sleep(20) FROM payments"]}
          - at: 8s
            exec:
              target: db
              command: [psql, -U, postgres, -c, SET lock_timeout = '1s', -c, ALTER TABLE payments ADD currency text]
              status: 1
          - at: 30s
            exec:
              target: db
              command: [psql, -U, postgres, -c, SET lock_timeout = '1s', -c, ALTER TABLE payments ADD currency text]
    expected: {verdict: passed, failures: []}
