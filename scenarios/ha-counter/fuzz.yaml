scenario: fuzz
description: >
  A short run with no faults of its own. The property-based tests in tests/it/fuzz.rs add generated faults to its first
  7 s. The load is so light that increments overlap only when a fault delays them.

system:
  compose: docker-compose.yml
  use: {squall/etcd: etcd, squall/counter: counter, "*": emulator}

network: {latency: 1ms, jitter: 250us}

# One counter is in another zone, so that an overlapping increment fits between its read and its write.
links:
  - {between: counter3, and: [etcd0, etcd1, etcd2], latency: 10ms}

clients:
  - name: increments
    post: http://localhost:8080/increment
    no_effect: [400-499, 503]
    rate: 5/s
    timeout: 30s
    operation: {f: increment, value: &count {matches: 'count value = ([0-9]+)'}}
  - {name: fetches, get: 'http://localhost:8080/fetch', think_time: 1s, timeout: 30s, operation: {f: read, value: *count}}

phases:
  # etcd members that start simultaneously first query each other, for up to 2 s.
  - phase: a leader is elected
    for: 3s
    load: off

  - phase: increments
    for: 4s
    load: on

  - phase: quiet
    for: 8s
    load: {increments: off}

invariants:
  - linearizable
  - counter: {max_lag: 0s}
  - etcd/one-leader-per-term

variants:
  coalesced: {}
  lock-early-release:
    system: {environment: {INCREMENT_MODE: lock-early-release}}
