scenario: resets
description: >
  For 30 s, the leader's connections to etcd, HAProxy and the replica are reset every 2 s. The original exercise planned
  this experiment but reported no results.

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
    for: 60s
    steps:
      - {at: 2s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
      - {at: 4s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
      - {at: 6s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
      - {at: 8s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
      - {at: 10s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
      - {at: 12s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
      - {at: 14s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
      - {at: 16s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
      - {at: 18s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
      - {at: 20s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
      - {at: 22s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
      - {at: 24s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
      - {at: 26s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
      - {at: 28s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
      - {at: 30s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
    expect:
      longest_outage: < 15s

  - phase: recovered
    for: 30s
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
  - postgres/available: {within: 10s}

exits: {'weather*': never}

variants:
  alone:
    phases: {fault: {expect: {success: '>= 90%'}}}
  in-election:
    phases:
      fault:
        steps:
          - {at: 2s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
          - {at: 4s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
          - {at: 6s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
          - {at: 8s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
          - {at: 10s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
          - {at: 12s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
          - {at: 14s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
          - {at: 16s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
          - {at: 18s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
          - {at: 20s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
          - {at: 22s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
          - {at: 24s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
          - {at: 26s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
          - {at: 28s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
          - {at: 30s, reset: {between: leader, and: [etcd0, etcd1, etcd2, haproxy, replica]}}
          - {at: 12s, stop: leader, for: 40s}
