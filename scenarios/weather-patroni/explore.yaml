scenario: explore
description: >
  Random faults target the databases and etcd, up to two at a time. After all faults are healed, the cluster must accept
  writes again. Use --explore to generate the faults from the seed. Rarely, they trigger the Patroni bug in
  same-timeline.yaml; the variants `asynchronous` and `synchronous` avoid it. `whole` adds the proxy and the API under
  load.

allow_failure:
  rate: 1%
  checks: [postgres/one-primary, postgres/bounded-loss]
  reason: >
    Two members may each start a timeline with the same ID. The old leader is then not rewound: see same-timeline.yaml.

system:
  compose: docker-compose.yml
  profiles: [witness, three]
  exclude: [weather1, weather2, weather3, nginx, haproxy, exporter0, exporter1, exporter2, prometheus, alertmanager, telegram]
  environment: {MEMBERS: 'pg0=pg0:5432,pg1=pg1:5432,pg2=pg2:5432'}
  startup_timeout: 120s
  use: {"*": emulator}

network: {latency: 200us, jitter: 50us}

seed: 1

clients:
  - {name: pulse, get: 'http://localhost:8090/healthz', rate: 1/s, timeout: 5s}

phases:
  - phase: startup
    for: 25s

  - phase: random faults
    for: 90s
    explore:
      services: [pg*, etcd*]
      faults: [kill, stop, power_off, isolate, partition, one_way, loss, latency, reset, stress, disk, clock]
      max_concurrent: 2
      duration: 1s..40s

  - phase: recovery
    for: 60s

  - phase: read back
    for: 15s
    steps:
      - {at: 0s, exec: {target: witness, command: [curl, -s, -X, POST, 'http://localhost:8090/stop']}}

invariants:
  - postgres/one-primary
  - postgres/no-failback: {within: 60s}
  - postgres/bounded-loss: {maximum_lag_bytes: 1048576, ttl: 30s}
  - postgres/available: {within: 130s}

variants:
  asynchronous:
    allow_failure: {rate: 0%}
    system: {environment: {PATRONI_YML: unique.yml}}
  synchronous:
    allow_failure: {rate: 0%}
    system: {environment: {PATRONI_YML: synchronous.yml}}
    invariants:
      - postgres/one-primary
      - postgres/no-failback: {within: 60s}
      - postgres/durable
      - postgres/available: {within: 130s}
  whole:
    allow_failure: {rate: 0%}
    system:
      exclude: [exporter0, exporter1, exporter2, prometheus, alertmanager, telegram]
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
        generate: {name: [Bree, Dale, Hobbiton, Rivendell]}
        rate: 2/s
        timeout: 20s
        keep_alive: true
        backend: {header: X-Upstream-Addr}
    phases:
      - phase: startup
        for: 30s
        load: off

      - phase: random faults
        for: 90s
        load: on
        explore:
          services: [pg*, etcd*, haproxy]
          faults: [kill, stop, power_off, isolate, partition, one_way, loss, latency, reset, stress, disk, clock]
          max_concurrent: 2
          duration: 1s..40s

      - phase: recovery
        for: 60s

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
      - postgres/available: {within: 130s}
    exits: {'weather*': never}
