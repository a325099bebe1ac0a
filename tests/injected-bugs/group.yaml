scenario: group
description: >
  A Patroni cluster. The leader is killed, and two replicas at the same LSN race for the leader key; only one may promote.
  Later the leader is partitioned from etcd only, and must demote itself in time.

system:
  compose: group-compose.yml
  startup_timeout: 60s
  use: {"*": emulator}

network: {latency: 200us, jitter: 50us}

clients:
  - {name: pulse, get: 'http://localhost:8090/healthz', rate: 1/s, timeout: 5s}

roles:
  leader: {among: 'pg*', last_logged: the leader with the lock}

phases:
  - phase: startup
    for: 30s

  - phase: leader killed
    for: 70s
    steps:
      - {at: 2s, kill: leader, for: 50s}

  - phase: leader partitioned from etcd
    for: 80s
    steps:
      - {at: 2s, partition: {between: leader, and: [etcd0, etcd1, etcd2]}, for: 50s}

  - phase: read back
    for: 15s
    steps:
      - {at: 0s, exec: {target: witness, command: [curl, -s, -X, POST, 'http://localhost:8090/stop']}}

invariants:
  - postgres/one-primary
  - postgres/no-failback: {within: 60s}
  - postgres/bounded-loss: {maximum_lag_bytes: 1048576, ttl: 30s}
  - postgres/available: {within: 45s}
