scenario: kill-backend-resolve
description: >
  One of the two backends is killed under load and restarted. nginx re-resolves its upstream names every second. A
  killed container has no DNS record, so nginx removes it instead of retrying it every 10 s, and adds it again within 2
  s of its restart.

system:
  compose: docker-compose.yml
  environment: {VARIANT: fixed-resolve}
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
      max_latency: < 500ms
      backends: {backend2: "> 95%"}
      databases: {postgres-slave1: 40%..60%, postgres-slave2: 40%..60%}

  - phase: both again
    for: 30s
    steps:
      - restart: backend1
    expect:
      success: 100%
      max_latency: < 1s
      backends: {backend1: 40%..60%, backend2: 40%..60%}

invariants:
  - every-request-answered
  - no-failed-request
  - recovers: {within: 5s}
  - balanced-after-recovery: {within: 3s}
