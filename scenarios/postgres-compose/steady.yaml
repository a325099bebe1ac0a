scenario: steady
description: >
  Without faults, requests alternate between the two backends, and connections alternate between the two databases.

system:
  compose: docker-compose.yml
  use: {squall/users-api: users-api, "*": emulator}

clients:
  - name: load
    get: http://localhost:8080/data
    rate: 50/s
    timeout: 30s
    backend: $.backend_id
    database: $.postgres_ip

phases:
  - phase: both backends, both databases
    for: 60s
    expect:
      success: 100%
      max_latency: < 100ms
      backends: {backend1: 45%..55%, backend2: 45%..55%}
      databases: {postgres-slave1: 45%..55%, postgres-slave2: 45%..55%}

invariants:
  - every-request-answered
  - no-failed-request
