scenario: steady
description: >
  Three counters and three etcd members, without faults. Every response is 200, every instance serves requests, and the
  returned values are consecutive and unique.

system:
  compose: docker-compose.yml
  use: {squall/etcd: etcd, squall/counter: counter, "*": emulator}

# Cross-zone latency, so that some packets are always in flight.
network: {latency: 2ms, jitter: 500us}

seed: 0

clients:
  - name: increments
    post: http://localhost:8080/increment
    no_effect: [400-499, 503]
    think_time: 50ms
    users: 6
    timeout: 30s
    backend: {header: X-Upstream-Addr}
    operation: {f: increment, value: &count {matches: 'count value = ([0-9]+)'}}
  - {name: fetches, get: 'http://localhost:8080/fetch', think_time: 500ms, timeout: 30s, operation: {f: read, value: *count}}

phases:
  # etcd members that start simultaneously first query each other, for up to 2 s.
  - phase: a leader is elected
    for: 3s
    load: off

  - phase: increments
    for: 10s
    load: on
    expect:
      success: 100%
      distinct_backends: 3

  - phase: quiet
    for: 8s
    load: {increments: off}

invariants:
  - linearizable
  - counter: {max_lag: 0s}
  - etcd/one-leader-per-term
  - answered-within: {client: increments, deadline: 12s}

variants:
  coalesced: {}
  cas:
    system: {environment: {INCREMENT_MODE: cas}}
  lock:
    system: {environment: {INCREMENT_MODE: lock}}
  lock-early-release:
    system: {environment: {INCREMENT_MODE: lock-early-release}}
    expected: {failures: [linearizable, counter]}
