scenario: failover
description: >
  Measures write downtime when the leader is stopped, is killed, loses power or is isolated at a random time. Only
  PostgreSQL, Patroni, etcd and a workload with 20 writes per second run. Use it in a sweep: squall sweep
  scenarios/weather-patroni/failover.yaml --variant kill --explore --seeds 0..500 --metric failover_ms

system:
  compose: docker-compose.yml
  profiles: [witness]
  exclude: [weather1, weather2, weather3, nginx, haproxy, exporter0, exporter1, prometheus, alertmanager, telegram]
  environment: {RATE: '20'}
  startup_timeout: 120s
  use: {"*": emulator}

network: {latency: 200us, jitter: 50us}

clients:
  - {name: pulse, get: 'http://localhost:8090/healthz', rate: 1/s, timeout: 5s}

roles:
  leader: {among: 'pg*', last_logged: the leader with the lock}

phases:
  - phase: startup
    for: 30s

  - phase: fault
    for: 100s
    explore:
      faults: [stop]
      services: [leader]
      max_concurrent: 1
      duration: 50s..60s

  - phase: read back
    for: 15s
    steps:
      - {at: 0s, exec: {target: witness, command: [curl, -s, -X, POST, 'http://localhost:8090/stop']}}

invariants:
  - postgres/one-primary
  - postgres/no-failback: {within: 60s}
  - postgres/bounded-loss: {maximum_lag_bytes: 1048576, ttl: 30s}
  - postgres/available: {within: 35s}

variants:
  stop: {}
  kill:
    phases: {fault: {explore: {faults: [kill]}}}
  power-off:
    phases: {fault: {explore: {faults: [power_off]}}}
  partition:
    phases: {fault: {explore: {faults: [isolate]}}}
