scenario: alert
description: >
  The leader's Patroni agent is stopped, so the `pg_down` alert fires and a notification is sent. After the agent
  restarts, the alert resolves and a second notification is sent.

system:
  compose: docker-compose.yml
  profiles: [witness]
  startup_timeout: 120s
  preemptions: []   # the monitoring stack is not under test, and preempting it would double the run time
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
    for: 60s
    steps:
      - {at: 5s, stop: leader, for: 45s}
    expect:
      longest_outage: < 10s

  - phase: recovered
    for: 75s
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
  - postgres/available: {within: 5s}
  - postgres/alerts: {expect: [{alert: pg_down, phase: fault, fires_within: 60s, resolves_within: 60s}]}

exits: {'weather*': never}

variants:
  races:
    seed: 3   # the seed selects how often threads are preempted; with seed 1 they never are
    system: {preemptions: null}
