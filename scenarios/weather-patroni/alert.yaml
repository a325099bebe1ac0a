scenario: alert
about: >
  The leader's agent is stopped, so `pg_down` fires and a message is sent. When the agent is started again, the
  alert resolves and another message says so.

system:
  compose: docker-compose.yml
  profiles: [witness]
  up_within: 120s
  switches: []   # Prometheus and its helpers only watch, and the search for their races would double the time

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
    draw: {name: [Bree, Dale, Hobbiton, Rivendell]}
    rate: 5/s
    timeout: 20s
    keep_alive: true
    backend: {header: X-Upstream-Addr}

roles:
  leader: {of: 'pg*', last_said: the leader with the lock}
  replica: {of: 'pg*', not: leader}

phases:
  - phase: it comes up
    for: 30s
    load: off

  - phase: calm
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

  - phase: all well
    for: 75s
    expect:
      success: 100%

  - phase: read back
    for: 15s
    load: off
    steps:
      - {at: 0s, exec: {in: witness, command: [curl, -s, -X, POST, 'http://localhost:8090/stop']}}

invariants:
  - one-primary
  - no-fail-back: {within: 60s}
  - never-restarts: {of: 'weather*'}
  - loss-bounded: {maximum_lag_bytes: 1048576, ttl: 30s}
  - writes-go-on: {within: 5s}
  - alerts: {expect: [{alert: pg_down, phase: fault, fires_within: 60s, resolves_within: 60s}]}

variants:
  races:
    system: {switches: null}
