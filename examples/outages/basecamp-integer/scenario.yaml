scenario: basecamp-integer
description: The event ID is a 32-bit integer. After event 2,147,483,647, every write fails.

system:
  compose: docker-compose.yml
  use: {app: installed, db: installed}

clients:
  - {name: users, post: http://localhost:8080/events, rate: 5/s, timeout: 5s}

phases:
  - phase: normal load
    for: 20s

invariants:
  - no-failed-request
expected: {failures: [no-failed-request]}

variants:
  fixed:
    description: The event ID is a 64-bit integer.
    system: {environment: {ID: bigserial}}
    expected: {verdict: passed, failures: []}
