scenario: etcd-follower
description: >
  An etcd follower is killed and restarts after 4 s. The other two members keep a quorum.

system:
  compose: docker-compose.yml
  use: {squall/etcd: etcd, squall/counter: counter, "*": emulator}

# Cross-zone latency, so that some packets are always in flight.
network: {latency: 2ms, jitter: 500us}

seed: 2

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

roles:
  leader: {among: 'etcd*', last_logged: became leader at term}
  follower: {among: 'etcd*', not: leader}

phases:
  - phase: increments
    for: 16s
    steps:
      - {at: 3s, kill: follower, for: 4s}
    expect:
      longest_outage: < 6s

  - phase: quiet
    for: 8s
    load: {increments: off}

invariants:
  - linearizable
  - counter: {max_lag: 0s}
  - etcd/one-leader-per-term
  - answered-within: {client: increments, deadline: 12s}

variants:
  kill: {}
  pause:
    description: The follower is paused for 4 s, while its kernel still acknowledges packets.
    phases: {increments: {steps: [{at: 3s, pause: follower, for: 4s}]}}
  power-off:
    description: The follower loses power for 4 s, which discards its unsynced data.
    phases: {increments: {steps: [{at: 3s, power_off: follower, for: 4s}]}}
  isolate:
    description: The follower is isolated for 6 s. Its packets are dropped silently.
    phases: {increments: {steps: [{at: 3s, isolate: follower, for: 6s}]}}
