scenario: writes
description: >
  Writes and reads one table while the database is slow, partitioned one way, and then unreachable.
  Each acknowledged write must be counted once, reads must be monotonic, and the system must recover
  after all faults are healed.

system:
  compose: docker-compose.yml
  environment: {DB_PORT: "5433"}
  use: {squall/users-api: users-api, "*": emulator}

network: {latency: 200us, jitter: 200us}

clients:
  - name: add
    post: http://localhost:8080/users
    body: jane.doe
    rate: 15/s
    timeout: 10s
    backend: $.pod
    operation: {f: add, value: 1}
  - name: count
    get: http://localhost:8080/users
    rate: 25/s
    timeout: 10s
    backend: $.pod
    value: $.users
    operation: {f: read, value: $.users}

phases:
  - phase: slow database
    for: 2s
    steps:
      - {latency: {delay: 10ms, jitter: 10ms, target: database1}, for: 1500ms}
    expect:
      success: 100%

  - phase: database responses dropped
    for: 3s
    steps:
      - {latency: {delay: 10ms, jitter: 10ms, target: database1}, for: 1s}
      - {at: 1s, partition: {from: database1, to: haproxy}, for: 700ms}
    expect:
      max_latency: < 1200ms

  - phase: database unreachable
    for: 4s
    steps:
      - {latency: {delay: 10ms, jitter: 10ms, target: database1}, for: 1s}
      - {at: 1s, partition: {between: haproxy, and: database1}, for: 2s}

  - phase: recovery
    for: 5s

invariants:
  - counter: {max_lag: 0s}
  - monotonic-reads: {reads: count}
  - recovers: {within: 3s}
  - balanced-after-recovery: {within: 3s}
  - no-empty-success
