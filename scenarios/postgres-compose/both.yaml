scenario: both
description: >
  One database and one backend are down at the same time. The remaining database and backend serve the load.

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
  - phase: baseline
    for: 10s
    expect:
      success: 100%

  - phase: one backend and one database
    for: 20s
    steps:
      - kill: postgres-slave1
      - at: 5s
        kill: backend2
    expect:
      success: 100%
      max_latency: < 2s
      databases: {postgres-slave2: "> 95%"}

  - phase: recovered
    for: 30s
    steps:
      - start: postgres-slave1
      - start: backend2
    expect:
      success: 100%
      backends: {backend1: "> 25%", backend2: "> 25%"}
      databases: {postgres-slave1: 40%..60%, postgres-slave2: 40%..60%}

invariants:
  - every-request-answered
  - no-failed-request
  - recovers: {within: 15s}
  # nginx skips a failed backend for 10 s (`fail_timeout`), in whole seconds. Round robin is then exact.
  - balanced-after-recovery: {within: 12s, tolerance: 2%}
