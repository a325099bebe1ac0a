scenario: kill-backend
description: >
  One of the two backends is killed under load and restarted. nginx retries each undeliverable request on the other
  backend.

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
  - phase: both backends
    for: 20s
    expect:
      success: 100%
      backends: {backend1: 45%..55%, backend2: 45%..55%}

  - phase: one backend
    for: 20s
    steps:
      - kill: backend1
    expect:
      success: 100%
      max_latency: < 2s
      backends: {backend2: "> 95%"}
      databases: {postgres-slave1: 40%..60%, postgres-slave2: 40%..60%}

  - phase: both again
    for: 30s
    steps:
      - restart: backend1
    expect:
      success: 100%
      backends: {backend1: "> 25%", backend2: "> 25%"}

invariants:
  - every-request-answered
  - no-failed-request
  - recovers: {within: 15s}
  # nginx skips a failed backend for 10 s (`fail_timeout`), in whole seconds. Round robin is then exact.
  - balanced-after-recovery: {within: 12s, tolerance: 2%}
