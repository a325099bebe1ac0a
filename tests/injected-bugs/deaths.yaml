scenario: deaths
description: >
  Writes and reads one table in a slow database through two backends, each killed in turn mid-transaction.
  Open transactions must roll back, and no request may be routed to a killed backend.

system:
  compose: docker-compose.yml
  environment: {DB_PORT: "5433"}
  use: {squall/users-api: users-api, "*": emulator}

network: {latency: 200us, jitter: 200us}

clients:
  - name: add
    post: http://localhost:8080/users
    body: jane.doe
    rate: 5/s
    timeout: 10s
    backend: $.pod
    operation: {f: add, value: 1}
  - name: count
    get: http://localhost:8080/users
    rate: 30/s
    timeout: 10s
    backend: $.pod
    value: $.users
    operation: {f: read, value: $.users}

phases:
  - phase: slow database
    for: 2s
    steps:
      - latency: {delay: 10ms, jitter: 10ms, target: database1}
    expect:
      success: 100%

  - phase: backend2 killed
    for: 1s
    steps:
      - {at: 910ms, kill: backend2}

  - phase: backend2 down
    for: 7s
    expect:
      success: 100%

  - phase: backend2 restarted
    for: 4s
    steps:
      - start: backend2

  - phase: backend1 killed
    for: 1s
    steps:
      - {at: 930ms, kill: backend1}

  - phase: backend1 restarted
    for: 4s
    steps:
      - start: backend1

  - phase: recovery
    for: 5s
    steps:
      - heal: all

invariants:
  - counter: {max_lag: 0s}
  - monotonic-reads: {reads: count}
  - recovers: {within: 2s}
  - balanced-after-recovery: {within: 2s}
  - no-empty-success
