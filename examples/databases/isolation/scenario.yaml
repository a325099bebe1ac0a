scenario: isolation
description: >
  Five clients run random transactions on PostgreSQL at the isolation level `serializable`. The history of their appends
  and reads has no dependency cycle.

system:
  compose: docker-compose.yml
  start: warm # start with an already initialized database
  use: {tests: installed, postgres: installed}

workload: {service: tests, command: python3 workload.py}

invariants: [list-append]

variants:
  read-committed:
    description: At PostgreSQL's default level, a transaction can observe part of another one.
    system: {environment: {ISOLATION: read committed}}
    expected: {failures: [list-append]}
  repeatable-read:
    description: PostgreSQL's `repeatable read` is snapshot isolation, which allows write skew.
    system: {environment: {ISOLATION: repeatable read}}
    expected: {failures: [list-append]}
