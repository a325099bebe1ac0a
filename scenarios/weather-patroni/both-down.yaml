scenario: both-down
description: >
  Both databases are killed under 100 requests per second. The API serves from its cache or returns 503, and recovers
  when a database is back. The original API crashed instead: 133 restarts in 36 days.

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
    rate: 90/s
    timeout: 20s
    keep_alive: true
    backend: {header: X-Upstream-Addr}
  - name: writes
    post: http://localhost:8080/Cities
    headers: {content-type: application/json}
    body: '{"name":"${name}"}'
    generate: {name: [Bree, Dale, Hobbiton, Rivendell]}
    rate: 10/s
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
      - {at: 5s, kill: [pg0, pg1], for: 40s}
    expect:
      success: '>= 85%'
      longest_outage: '>= 40s'   # writes need a database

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
  - postgres/available: {within: 60s}

exits: {'weather*': never}

variants:
  degrade: {}
  crash:
    system: {environment: {ON_DATABASE_LOSS: crash}}
    expected: {failures: [no-unexpected-exit, 'success in "fault"']}
