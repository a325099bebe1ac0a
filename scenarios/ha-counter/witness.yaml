scenario: witness
about: >
  A test of etcd itself, while its leader dies, loses its power and is cut off. A program writes, reads, watches
  and holds leases, and logs every answer. The invariants read these lines.

system:
  compose: docker-compose.yml
  programs: {squall/etcd: etcd, squall/counter: counter, squall/witness: witness}
  profiles: [witness]

# Between two zones of a provider, so that there is always something on its way.
network: {latency: 2ms, jitter: 500us}

seed: 2

clients:
  - {name: alive, get: 'http://witness:8090/healthz', every: 1s}

roles:
  leader: {of: 'etcd*', last_said: became leader at term}
  follower: {of: 'etcd*', not: leader}

phases:
  - phase: everything happens to the leader
    for: 30s
    steps:
      - {at: 4s, kill: leader, for: 3s}
      - {at: 11s, power_off: leader, for: 3s}
      - {at: 18s, isolate: leader, for: 5s}
      - {at: 25s, pause: leader, for: 3s}

  # Each new leader gives all leases their whole time again. So it may be only now that one runs out.
  - phase: it reads everything back
    for: 30s
    steps:
      - {at: 10s, stop: witness}

invariants:
  - one-leader-a-term
  - committed-kept
  - watch-complete
  - leases-last
  - etcd-reads
