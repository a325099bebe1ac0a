scenario: gitlab-2017
description: >
  The replica falls behind, and the primary removes the WAL that it needs. An operator then deletes the primary's data,
  which leaves only the stale replica.

system:
  compose: docker-compose.yml
  use: {example/replica: postgres, app: installed, postgres: installed}

clients:
  - {name: users, post: http://localhost:8080/issues, rate: 5/s, timeout: 5s, operation: {f: add, value: 1}}
  - {name: readers, get: http://localhost:8080/issues, rate: 1/s, timeout: 5s, operation: {f: read, value: $.issues}}

phases:
  - phase: the replica falls behind
    for: 25s
    steps:
      - {at: 2s, stop: db2, for: 12s}
      - {at: 12s, exec: {target: db1, command: [psql, -U, postgres, -c, CHECKPOINT]}}
  - phase: the wrong server
    for: 20s
    steps:
      # Kill first: PostgreSQL can abort if its files are deleted while it runs, which fails `no-crash`.
      - kill: db1
      - {at: 1s, wipe: db1}
      - {at: 5s, exec: {target: db2, command: [psql, -U, postgres, -c, SELECT pg_promote()]}}

invariants:
  - counter: {max_lag: 0s}
expected: {failures: [counter]}

variants:
  fixed:
    description: A replication slot retains the WAL until the replica has received it.
    system: {environment: {SLOT: db2}}
    expected: {verdict: passed, failures: []}
