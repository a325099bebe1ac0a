scenario: databases
description: >
  Two databases behind the proxy. After packet loss that shifts every timer, one is killed and restarted,
  then the other is paused and resumed. Soon after each fault the remaining database must serve all
  requests, and at the end both must share the load.

system:
  compose: docker-compose.yml
  use: {squall/users-api: users-api, "*": emulator}

network: {latency: 200us, jitter: 200us}

clients:
  - name: load
    get: http://localhost:8080/data
    rate: 40/s
    timeout: 10s
    backend: $.backend_id
    database: $.postgres_ip

phases:
  - phase: light packet loss
    for: 4s
    steps:
      - {loss: {percent: 5%, target: haproxy}, for: 3s}

  - phase: database2 killed
    for: 3s
    steps:
      - kill: database2
    expect:
      success: ">= 95%"
      max_latency: < 1500ms

  - phase: only database1 serves
    for: 2s
    expect:
      success: 100%
      max_latency: < 100ms
      only_databases: [database1]

  - phase: database2 restarted
    for: 3s
    steps:
      - start: database2
    expect:
      success: 100%

  - phase: both databases serve
    for: 3s
    expect:
      success: 100%
      max_latency: < 100ms
      databases: {database1: 40%..60%, database2: 40%..60%}

  - phase: database1 paused
    for: 4s
    steps:
      - pause: database1

  - phase: only database2 serves
    for: 2s
    expect:
      success: 100%
      max_latency: < 100ms
      only_databases: [database2]

  - phase: database1 resumed
    for: 3s
    steps:
      - unpause: database1

  - phase: both databases serve again
    for: 3s
    expect:
      success: 100%
      max_latency: < 100ms
      databases: {database1: 40%..60%, database2: 40%..60%}

invariants:
  - every-request-answered
  - no-empty-success
