scenario: kubernetes
description: >
  On Kubernetes, both databases are scaled to zero for 45 s under 100 requests per second. The API pods keep running. In
  the `crash` variant they restart repeatedly, as in the original exercise (133 restarts in 36 days).

system:
  kubernetes: [k8s/]
  forward: {8080: svc/nginx:80}
  startup_timeout: 120s
  use: {"*": emulator}

network: {latency: 200us, jitter: 50us}

seed: 2

clients:
  - name: reads
    get: http://localhost:8080/WeatherForecast?limit=20
    rate: 90/s
    timeout: 20s
    keep_alive: true
  - name: writes
    post: http://localhost:8080/Cities
    headers: {content-type: application/json}
    body: '{"name":"${name}"}'
    generate: {name: [Bree, Hobbiton, Rivendell, Dale]}
    rate: 10/s
    timeout: 20s
    keep_alive: true

phases:
  - phase: startup
    for: 40s
    load: off

  - phase: baseline
    for: 10s
    load: on
    expect:
      success: 100%

  - phase: no database
    for: 45s
    steps:
      - scale: {pg: 0}

  - phase: recovery
    for: 60s
    steps:
      - scale: {pg: 2}

  - phase: recovered
    for: 20s
    expect:
      success: 100%

exits: {'weather-api*': never}

variants:
  degrade: {}
  crash:
    system: {kubernetes: [k8s/etcd.yaml, k8s/postgres.yaml, k8s/weather.yaml, k8s/crash.yaml]}
    expected: {failures: [no-unexpected-exit]}
