scenario: loss
description: >
  The leader has packet loss in both directions for a minute, as with tc netem.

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
    for: 90s
    steps:
      - {loss: {percent: 25%, target: leader}, for: 60s}
    expect:
      latency: {p99: '> 200ms'}   # TCP's minimum retransmission timeout

  - phase: recovery
    for: 30s

  - phase: recovered
    for: 20s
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

exits: {'weather*': never}

variants:
  25-percent:
    phases: {fault: {expect: {longest_outage: < 10s}}}   # the leader keeps its key
  50-percent:
    phases: {fault: {steps: [{loss: {percent: 50%, target: leader}, for: 60s}], expect: {longest_outage: '> 10s'}}}
  75-percent:
    phases: {fault: {steps: [{loss: {percent: 75%, target: leader}, for: 60s}]}}
