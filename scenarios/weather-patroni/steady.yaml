scenario: steady
description: >
  Without faults, every request succeeds, there is one leader, and no alert fires.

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

phases:
  - phase: startup
    for: 30s
    load: off

  - phase: baseline
    for: 60s
    load: on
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
  - postgres/available: {within: 1s}
  - postgres/alerts

exits: {'weather*': never}

variants:
  two: {}
  synchronous:
    system: {profiles: [witness, three], environment: {PATRONI_YML: synchronous.yml, MEMBERS: 'pg0=pg0:5432,pg1=pg1:5432,pg2=pg2:5432'}}
    invariants:
      - postgres/one-primary
      - postgres/no-failback: {within: 60s}
      - postgres/durable
