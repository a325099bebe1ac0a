scenario: explore
description: >
  Random faults target one database or one backend at a time. Nearly all requests succeed during the faults, and all
  succeed after they are healed. Without --explore, no fault is injected.

allow_failure:
  rate: 2%
  checks:
    - backend backend1 in "recovered"
    - backend backend2 in "recovered"
    - database postgres-slave1 in "recovered"
    - database postgres-slave2 in "recovered"
  reason: >
    A starting container gets the lowest free address. If a database goes down while a backend restarts, or vice versa,
    they may swap addresses. nginx and HAProxy resolve names only at startup, so they never reach these two again.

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
  - phase: one at a time
    for: 60s
    explore:
      services: [backend*, postgres-slave*]
      target_sets: one
      duration: 1s..10s
      min_healthy: {backend*: 1, postgres-slave*: 1}
      cooldown: 12s   # longer than nginx's fail_timeout (10 s)
    expect:
      success: ">= 90%"

  - phase: recovery
    for: 15s

  - phase: recovered
    for: 15s
    expect:
      success: 100%
      max_latency: < 1s
      backends: {backend1: 40%..60%, backend2: 40%..60%}
      databases: {postgres-slave1: 40%..60%, postgres-slave2: 40%..60%}

invariants:
  - every-request-answered
  - recovers: {within: 15s}
