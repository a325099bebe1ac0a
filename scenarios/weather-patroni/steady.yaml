scenario: steady
about: >
  There is no fault. Every request is answered, one member leads, and no alert fires.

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

phases:
  - phase: it comes up
    for: 30s
    load: off

  - phase: calm
    for: 60s
    load: on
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
  - writes-go-on: {within: 1s}
  - alerts

variants:
  two: {}
  synchronous:
    system: {profiles: [witness, three], environment: {PATRONI_YML: synchronous.yml, MEMBERS: 'pg0=pg0:5432,pg1=pg1:5432,pg2=pg2:5432'}}
    invariants:
      - one-primary
      - no-fail-back: {within: 60s}
      - never-restarts: {of: 'weather*'}
      - acknowledged-kept
