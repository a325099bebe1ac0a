scenario: explore-etcd
description: >
  Random faults target the etcd members, up to two at a time, while the `witness` service runs a workload directly
  against etcd. Use --explore to generate the faults from the seed.

system:
  compose: docker-compose.yml
  programs: {squall/etcd: etcd, squall/counter: counter, squall/etcd-workload: etcd-workload}
  profiles: [witness]

# Cross-zone latency, so that some packets are always in flight.
network: {latency: 2ms, jitter: 500us}

clients:
  - {name: alive, get: 'http://witness:8090/healthz', think_time: 1s}

phases:
  - phase: random faults
    for: 30s
    explore:
      services: [etcd*]
      max_concurrent: 2
      duration: 200ms..8s

  - phase: read back
    for: 30s
    steps:
      - {at: 8s, stop: witness}

invariants:
  - etcd/one-leader-per-term
  - etcd/durable
  - etcd/watch-complete
  - etcd/no-early-expiry
  - etcd/consistent-reads
