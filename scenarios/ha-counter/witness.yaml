scenario: witness
description: >
  Tests etcd itself while its leader is killed, loses power, is isolated and is paused. A workload writes, reads,
  watches and holds leases, and logs every response. The invariants check that log.

system:
  compose: docker-compose.yml
  programs: {squall/etcd: etcd, squall/counter: counter, squall/etcd-workload: etcd-workload}
  profiles: [witness]

# Cross-zone latency, so that some packets are always in flight.
network: {latency: 2ms, jitter: 500us}

seed: 2

clients:
  - {name: alive, get: 'http://witness:8090/healthz', think_time: 1s}

roles:
  leader: {among: 'etcd*', last_logged: became leader at term}
  follower: {among: 'etcd*', not: leader}

phases:
  - phase: leader faults
    for: 30s
    steps:
      - {at: 4s, kill: leader, for: 3s}
      - {at: 11s, power_off: leader, for: 3s}
      - {at: 18s, isolate: leader, for: 5s}
      - {at: 25s, pause: leader, for: 3s}

  # Each new leader resets all lease TTLs, so a lease may not expire until this phase.
  - phase: read back
    for: 30s
    steps:
      - {at: 10s, stop: witness}

invariants:
  - etcd/one-leader-per-term
  - etcd/durable
  - etcd/watch-complete
  - etcd/no-early-expiry
  - etcd/consistent-reads
