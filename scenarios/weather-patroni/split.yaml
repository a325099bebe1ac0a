scenario: split
description: >
  The network is partitioned, with two databases and two etcd members on one side and one of each on the other. If the
  leader is in the minority, the majority elects a new one. Otherwise there is no failover.

system:
  compose: docker-compose.yml
  profiles: [witness, three]
  exclude: [exporter0, exporter1, exporter2, prometheus, alertmanager, telegram]
  environment: {MEMBERS: 'pg0=pg0:5432,pg1=pg1:5432,pg2=pg2:5432'}
  startup_timeout: 120s
  use: {"*": emulator}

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
  third: {among: 'pg*', not: [leader, replica]}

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
    for: 80s
    steps:
      - {at: 5s, partition: {between: [leader, etcd0], and: [replica, third, etcd1, etcd2, haproxy, nginx, weather1, weather2, weather3]}, for: 60s}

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
  leader-in-the-minority: {}
  leader-in-the-majority:
    phases:
      fault:
        steps:
          - {at: 5s, partition: {between: [replica, etcd0], and: [leader, third, etcd1, etcd2, haproxy, nginx, weather1, weather2, weather3]}, for: 60s}
