scenario: counter-killed
description: >
  A counter instance is killed under load. In the lock modes, the other instances block until its lease expires. The
  lock-free modes do not block.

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
  - phase: increments
    for: 18s
    steps:
      - {at: 3s, kill: counter1, for: 6s}
      - {at: 12s, kill: counter2, for: 2s}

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
