scenario: isolate-leader
description: >
  For 90 s the leader is partitioned from etcd, the other members and HAProxy, while one client keeps writing to it. In
  synchronous mode no acknowledged write is lost, and there are never two leaders at once.

system:
  compose: docker-compose.yml
  profiles: [witness]
  exclude: [exporter0, exporter1, prometheus, alertmanager, telegram]
  startup_timeout: 120s
  use: {prom*: installed, "*": emulator}

network: {latency: 200us, jitter: 50us}

seed: 1

clients:
  - name: reads
    get: http://localhost:8080/WeatherForecast?limit=20
    rate: 20/s
    timeout: 20s
    keep_alive: true
    backend: {header: X-Upstream-Addr}
  - name: writes
    post: http://localhost:8080/Cities
    headers: {content-type: application/json}
    body: '{"name":"${name}"}'
    generate: {name: [Bree, Dale, Hobbiton, Rivendell]}
    rate: 5/s
    timeout: 20s
    keep_alive: true
    backend: {header: X-Upstream-Addr}

roles:
  leader: {among: 'pg*', last_logged: the leader with the lock}
  replica: {among: 'pg*', not: leader}

phases:
  - phase: startup
    for: 30s
    load: off

  - phase: baseline
    for: 10s
    load: on
    expect:
      success: 100%

  - phase: fault
    for: 110s
    steps:
      - {at: 5s, partition: {between: leader, and: [etcd0, etcd1, etcd2, replica, haproxy]}, for: 90s}
    expect:
      longest_outage: 20s..45s

  - phase: recovered
    for: 40s
    expect:
      success: 100%

  - phase: read back
    for: 15s
    load: off
    steps:
      - {at: 0s, exec: {target: witness, command: [curl, -s, -X, POST, 'http://localhost:8090/stop']}}

invariants:
  - postgres/one-primary
  - postgres/no-failback: {within: 60s}
  - postgres/bounded-loss: {maximum_lag_bytes: 1048576, ttl: 30s}
  - postgres/available: {within: 35s}

exits: {'weather*': never}

variants:
  two: {}
  synchronous:
    system: {profiles: [witness, three], environment: {PATRONI_YML: synchronous.yml, MEMBERS: 'pg0=pg0:5432,pg1=pg1:5432,pg2=pg2:5432'}}
    invariants:
      - postgres/one-primary
      - postgres/no-failback: {within: 60s}
      - postgres/durable
