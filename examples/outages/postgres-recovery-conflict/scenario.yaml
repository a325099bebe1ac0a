scenario: postgres-recovery-conflict
description: >
  A long report runs on the replica while the primary vacuums row versions that the report needs. The replica cancels
  the report in order to replay the WAL.

system:
  compose: docker-compose.yml
  use: {example/replica: postgres, app: installed, postgres: installed}

clients:
  - {name: boss, get: http://localhost:8080/report, think_time: 10s, timeout: 60s}

phases:
  - phase: a report
    requests: 1
    steps:
      - {at: 12s, exec: {target: primary, command: [psql, -U, postgres, -c, "UPDATE orders SET state = 'paid'"]}}
      - {at: 13s, exec: {target: primary, command: [psql, -U, postgres, -c, VACUUM orders]}}

invariants:
  - no-failed-request
expected: {failures: [no-failed-request]}

variants:
  fixed:
    description: With `hot_standby_feedback`, the primary keeps the row versions that the replica needs.
    system: {environment: {FEEDBACK: "on"}}
    expected: {verdict: passed, failures: []}
