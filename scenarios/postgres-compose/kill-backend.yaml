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

variants:
  fixed: {}
  resolve:
    description: >
      nginx re-resolves its upstream names every second. A killed container has no DNS record, so nginx removes it
      instead of retrying it every 10 s, and adds it again within 2 s of its restart.
    system: {environment: {VARIANT: fixed-resolve}}
    phases:
      one backend:
        expect:
          max_latency: < 500ms
          # After the first 3 s, no request waits for the connect timeout.
          sequence: [{requests: 150}, {requests: '>= 1', latency: < 100ms}]
      both again: {expect: {max_latency: < 1s, backends: {backend1: 40%..60%, backend2: 40%..60%}}}
    invariants:
      - every-request-answered
      - no-failed-request
      - recovers: {within: 5s}
      - balanced-after-recovery: {within: 3s}
