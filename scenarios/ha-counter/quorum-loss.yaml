scenario: quorum-loss
description: >
  Two of the three etcd members are killed and restart after 6 s. Without a quorum, no increment may be acknowledged.
  /healthz reports the failure, and the counters keep running.

system:
  compose: docker-compose.yml
  use: {squall/etcd: etcd, squall/counter: counter, "*": emulator}

# Cross-zone latency, so that some packets are always in flight.
network: {latency: 2ms, jitter: 500us}

seed: 3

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
  - {name: health, get: 'http://localhost:8080/healthz', think_time: 1s, timeout: 30s}
  - {name: alive, get: 'http://localhost:8080/livez', think_time: 1s, timeout: 30s}

roles:
  leader: {among: 'etcd*', last_logged: became leader at term}
  follower: {among: 'etcd*', not: leader}

phases:
  - phase: increments
    for: 18s
    steps:
      - {at: 3s, kill: [leader, follower], for: 6s}
    expect:
      longest_outage: < 12s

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
    # 6 s without a quorum, an election (2 s), and the lease of an abandoned lock key. The new leader renews that lease
    # for its TTL (5 s) plus the election timeout (1 s), and checks for expiry every 500 ms.
    phases: {increments: {expect: {longest_outage: < 14.5s}}}
  lock-early-release:
    system: {environment: {INCREMENT_MODE: lock-early-release}}
    # An abandoned lock key blocks all increments until its lease expires, after 60 s.
    expected: {failures: [linearizable, counter, longest outage in "increments"]}
