scenario: same-timeline
description: >
  Reproduces Patroni issue 1251. The leader loses power for 1 s, restarts before its key expires, and starts a new
  timeline that its partitioned replica never receives. The leader is then killed, and the replica starts a timeline
  with the same ID. The old leader rejoins with diverged rows, undetected. Found by `squall sweep
  scenarios/weather-patroni/explore.yaml --explore`.

system:
  compose: docker-compose.yml
  profiles: [witness]
  exclude: [weather1, weather2, weather3, nginx, haproxy, exporter0, exporter1, prometheus, alertmanager, telegram]
  startup_timeout: 120s
  use: {"*": emulator}

network: {latency: 200us, jitter: 50us}

seed: 1
expected: {failures: [postgres/one-primary, postgres/bounded-loss]}

clients:
  - {name: pulse, get: 'http://localhost:8090/healthz', rate: 1/s, timeout: 5s}

roles:
  leader: {among: 'pg*', last_logged: the leader with the lock}
  replica: {among: 'pg*', not: leader}

phases:
  - phase: startup
    for: 30s

  - phase: fault
    for: 100s
    steps:
      - {at: 0s, partition: {between: leader, and: replica}, for: 50s}
      - {at: 0s, power_off: leader, for: 1s}
      - {at: 10s, kill: leader, for: 50s}

  - phase: read back
    for: 15s
    steps:
      - {at: 0s, exec: {target: witness, command: [curl, -s, -X, POST, 'http://localhost:8090/stop']}}

invariants:
  - postgres/one-primary
  - postgres/no-failback: {within: 60s}
  - postgres/bounded-loss: {maximum_lag_bytes: 1048576, ttl: 30s}
  - postgres/available: {within: 45s}

variants:
  patroni: {}
  unique:
    system: {environment: {PATRONI_YML: unique.yml}}
    expected: {verdict: passed, failures: []}
