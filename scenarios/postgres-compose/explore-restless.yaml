scenario: explore-restless
description: >
  Like explore.yaml, one fault at a time targets a database or a backend, but the cooldown between faults is only 1 s.
  With --explore, some seeds fail: see shrunk-restless.yaml.

allow_failure:
  rate: 60%
  checks: success in "one at a time"
  reason: >
    After one failure, nginx skips a backend for 10 s. If the other backend fails during that time, nginx returns 502.
    Rarely, a backend and a database swap addresses, as in explore.yaml, and then the other database fails. Or the
    databases are paused so often that too many requests block until HAProxy's `timeout server`.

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
      faults: [kill, stop, pause, power_off, isolate]
      services: [backend*, postgres-slave*]
      target_sets: one
      duration: 1s..10s
      min_healthy: {backend*: 1, postgres-slave*: 1}
      cooldown: 1s
    expect:
      success: ">= 95%"
