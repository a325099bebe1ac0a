scenario: flicker
description: >
  One of two databases is paused, and occasionally resumed for fewer than the three health checks needed
  to mark it up. It must receive no requests.

system:
  compose: docker-compose.yml
  use: {squall/users-api: users-api, "*": emulator}

network: {latency: 200us, jitter: 200us}

clients:
  - name: load
    get: http://localhost:8080/data
    rate: 20/s
    timeout: 10s
    backend: $.backend_id
    database: $.postgres_ip

phases:
  - phase: light packet loss
    for: 3s
    steps:
      - {loss: {percent: 10%, target: haproxy}, for: 2s}

  - phase: database2 paused
    for: 3s
    steps:
      - pause: database2

  - phase: database2 flapping
    for: 3s
    steps:
      - {at: 500ms, unpause: database2}
      - {at: 690ms, pause: database2}
      - {at: 1500ms, unpause: database2}
      - {at: 1690ms, pause: database2}
    expect:
      success: 100%
      only_databases: [database1]

invariants:
  - every-request-answered
  - no-empty-success
