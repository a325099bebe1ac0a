scenario: explore
about: >
  Any fault may hit the databases and etcd, two at a time. Then everything is mended, and the group must write
  again. With --explore the seed draws the faults. The file as it stands has Patroni's problem that
  same-timeline.yaml shows, and a few seeds of a thousand find it. `asynchronous` and `synchronous` do not have
  it. `whole` also has the proxy and the API, under load.

may_fail:
  share: 1%
  in: [one-primary, loss-bounded]
  because: >
    Two members may each begin a timeline with the same number. The old leader is then not rewound: see same-timeline.yaml.

system:
  compose: docker-compose.yml
  profiles: [witness, three]
  without: [weather1, weather2, weather3, nginx, haproxy, exporter0, exporter1, exporter2, prometheus, alertmanager, telegram]
  environment: {MEMBERS: 'pg0=pg0:5432,pg1=pg1:5432,pg2=pg2:5432'}
  up_within: 120s

network: {latency: 200us, jitter: 50us}

seed: 1

clients:
  - {name: pulse, get: 'http://localhost:8090/healthz', rate: 1/s, timeout: 5s}

phases:
  - phase: it comes up
    for: 25s

  - phase: anything
    for: 90s
    explore:
      services: [pg*, etcd*]
      faults: [kill, stop, power_off, isolate, partition, one_way, loss, latency, reset, stress, disk, clock]
      at_once: 2
      last: 1s..40s

  - phase: it mends
    for: 60s

  - phase: read back
    for: 15s
    steps:
      - {at: 0s, exec: {in: witness, command: [curl, -s, -X, POST, 'http://localhost:8090/stop']}}

invariants:
  - one-primary
  - no-fail-back: {within: 60s}
  - loss-bounded: {maximum_lag_bytes: 1048576, ttl: 30s}
  - writes-go-on: {within: 130s}

variants:
  asynchronous:
    may_fail: {share: 0%}
    system: {environment: {PATRONI_YML: unique.yml}}
  synchronous:
    may_fail: {share: 0%}
    system: {environment: {PATRONI_YML: synchronous.yml}}
    invariants:
      - one-primary
      - no-fail-back: {within: 60s}
      - acknowledged-kept
      - writes-go-on: {within: 130s}
  whole:
    may_fail: {share: 0%}
    system:
      without: [exporter0, exporter1, exporter2, prometheus, alertmanager, telegram]
      environment: {PATRONI_YML: unique.yml}
    clients:
      - name: reads
        get: http://localhost:8080/WeatherForecast?limit=20
        rate: 5/s
        timeout: 20s
        keep_alive: true
        backend: {header: X-Upstream-Addr}
      - name: writes
        post: http://localhost:8080/Cities
        headers: {content-type: application/json}
        body: '{"name":"${name}"}'
        draw: {name: [Bree, Dale, Hobbiton, Rivendell]}
        rate: 2/s
        timeout: 20s
        keep_alive: true
        backend: {header: X-Upstream-Addr}
    phases:
      - phase: it comes up
        for: 30s
        load: off

      - phase: anything
        for: 90s
        load: on
        explore:
          services: [pg*, etcd*, haproxy]
          faults: [kill, stop, power_off, isolate, partition, one_way, loss, latency, reset, stress, disk, clock]
          at_once: 2
          last: 1s..40s

      - phase: it mends
        for: 60s

      - phase: all well
        for: 20s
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
      - writes-go-on: {within: 130s}
