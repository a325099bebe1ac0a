scenario: explore
description: >
  Random faults target the etcd members and the counters, up to two at a time. After all faults are healed, the count
  must be correct. Use --explore to generate the faults from the seed.

system:
  compose: docker-compose.yml
  use: {squall/etcd: etcd, squall/counter: counter, "*": emulator}

# Cross-zone latency, so that some packets are always in flight.
network: {latency: 2ms, jitter: 500us}

clients:
  - name: increments
    post: http://localhost:8080/increment
    no_effect: [400-499, 503]
    think_time: 100ms
    users: 6
    timeout: 30s
    backend: {header: X-Upstream-Addr}
    operation: {f: increment, value: &count {matches: 'count value = ([0-9]+)'}}
  - {name: fetches, get: 'http://localhost:8080/fetch', think_time: 500ms, timeout: 30s, operation: {f: read, value: *count}}

phases:
  - phase: random faults
    for: 20s
    explore:
      services: [etcd*, counter*]
      max_concurrent: 2
      duration: 200ms..8s

  - phase: quiet
    for: 15s
    load: {increments: off}

  - phase: recovered
    for: 5s
    expect:
      success: 100%

invariants:
  - linearizable
  - counter: {max_lag: 0s}
  - etcd/one-leader-per-term
  - answered-within: {client: increments, deadline: 25s}

variants:
  coalesced: {}
  cas:
    system: {environment: {INCREMENT_MODE: cas}}
  lock:
    system: {environment: {INCREMENT_MODE: lock}}
