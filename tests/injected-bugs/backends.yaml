scenario: backends
description: >
  Writes and reads one table through two backends, which are stopped gracefully, partitioned one way and
  paused. No write may be repeated, and both backends must serve again after all faults are healed.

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
    rate: 20/s
    timeout: 10s
    backend: $.pod
    value: $.users
    operation: {f: read, value: $.users}

phases:
  - phase: baseline
    for: 1s
    expect:
      success: 100%

  - phase: graceful stop of backend1 with a slow database
    for: 2s
    load: {add: 25/s, count: off}
    steps:
      - {latency: {delay: 10ms, jitter: 10ms, target: database1}, for: 1500ms}
      - {at: 800ms, stop: backend1}
    expect:
      # A write may fail if it reuses a keep-alive connection that is being closed.
      failed: "<= 1"

  - phase: backend1 restarted
    for: 4s
    load: on
    steps:
      - start: backend1

  - phase: responses of backend1 dropped with a slow database
    for: 7s
    steps:
      - {latency: {delay: 15ms, jitter: 10ms, target: database1}, for: 1s}
      - {at: 500ms, partition: {from: backend1, to: nginx}, for: 2500ms}

  - phase: backend2 paused
    for: 5s
    steps:
      - {pause: backend2, for: 4s}
    expect:
      max_latency: < 2500ms

  - phase: recovery
    for: 7s

invariants:
  - counter: {max_lag: 0s}
  - monotonic-reads: {reads: count}
  - recovers: {within: 5s}
  - balanced-after-recovery: {within: 5s}
  - no-empty-success
