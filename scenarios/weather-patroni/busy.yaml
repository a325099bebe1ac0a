scenario: busy
description: >
  The leader has 90% CPU load and a slow disk while serving requests. Clients are not affected.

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
    rate: 80/s
    timeout: 20s
    keep_alive: true
    backend: {header: X-Upstream-Addr}
  - name: writes
    post: http://localhost:8080/Cities
    headers: {content-type: application/json}
    body: '{"name":"${name}"}'
    generate: {name: [Bree, Dale, Hobbiton, Rivendell]}
    rate: 20/s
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
      - {stress: {cpu: 2, load: 45%, target: leader}, for: 60s}
      - {disk: {slow: 5ms, target: leader}, for: 60s}
    expect:
      success: 100%
      latency: {p99: 5ms..1s}   # a write waits for the slow disk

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
  - postgres/available: {within: 2s}

exits: {'weather*': never}

variants:
  short: {}
  # The load of the original exercise: 800 requests per second for two minutes.
  original-load:
    clients: {reads: {rate: 720/s}, writes: {rate: 80/s}}
    phases:
      fault:
        for: 120s
        steps:
          - {stress: {cpu: 2, load: 45%, target: leader}, for: 120s}
          - {disk: {slow: 5ms, target: leader}, for: 120s}
