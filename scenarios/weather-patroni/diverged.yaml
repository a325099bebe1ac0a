scenario: diverged
description: >
  The leader is partitioned from its replica and acknowledges unreplicated writes. It then loses power, and the replica
  is promoted. The old leader restarts with a diverged WAL and is rewound. If a disk error makes the rewind fail, the
  member must be reinitialized manually.

system:
  compose: docker-compose.yml
  profiles: [witness]
  exclude: [exporter0, exporter1, prometheus, alertmanager, telegram]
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
    for: 100s
    steps:
      - {at: 5s, partition: {between: pg0, and: pg1}, for: 10s}
      - {at: 14s, power_off: leader, for: 50s}

  - phase: recovered
    for: 40s
    steps:
      - {exec: {name: the old leader replicates, target: leader, command: 'curl -sf http://localhost:8008/patroni | grep -q streaming'}}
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
  rewound: {}
  reinitialised:
    # In the original exercise pg_rewind failed. Here, file removal fails on the old leader's disk during the
    # rewind. After the failover, `replica` is the old leader.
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
          - {at: 5s, partition: {between: pg0, and: pg1}, for: 10s}
          - {at: 14s, power_off: leader, for: 50s}
          - {at: 60s, disk: {errors: EIO, operations: [remove], path: /var/lib/postgresql/data/base/*, target: replica}, for: 30s}

      - phase: manual reinit
        for: 60s
        steps:
          - {at: 0s, exec: {name: the old leader is down, target: replica, command: [curl, -sf, 'http://localhost:8008/health'], status: 22}}
          - {at: 1s, exec: {name: reinitialize, target: replica, command: [curl, -sf, -d, '{"force": true}', 'http://localhost:8008/reinitialize']}}
          - {at: 30s, exec: {name: the old leader is promoted, target: replica, command: [sh, -c, "curl -sf -d '{\"candidate\": \"'$PATRONI_NAME'\"}' http://localhost:8008/failover"]}}

      - phase: recovered
        for: 20s
        expect:
          success: 100%

      - phase: read back
        for: 15s
        load: off
        steps:
          - {at: 0s, exec: {target: witness, command: [curl, -s, -X, POST, 'http://localhost:8090/stop']}}
