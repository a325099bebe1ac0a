scenario: postgres-too-many-clients
description: >
  The application's host loses power and restarts. PostgreSQL still holds the old connections and has too few slots for
  the new ones.

system:
  compose: docker-compose.yml
  use: {app: installed, db: installed}

clients:
  - {name: users, get: http://localhost:8080/, rate: 2/s, timeout: 5s}

phases:
  - phase: baseline
    for: 5s
  - phase: after a loss of power
    for: 60s
    steps:
      - {power_off: app, for: 3s}

invariants:
  - recovers: {within: 40s}
expected: {failures: [recovers, services-recover]}

variants:
  fixed:
    description: PostgreSQL sends TCP keepalive probes after 5 s of idle time.
    system: {environment: {IDLE: 5}}
    expected: {verdict: passed, failures: []}
