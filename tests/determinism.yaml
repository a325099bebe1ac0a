scenario: determinism
description: >
  A short scenario that uses every source of seeded randomness. Tests compare its trace and ignore its verdict.

system:
  compose: ../scenarios/postgres-compose/docker-compose.yml
  use: {squall/users-api: users-api, "*": emulator}

network: {latency: 200us, jitter: 100us}

clients:
  - name: load
    get: http://localhost:8080/data
    rate: 20/s
    timeout: 10s
    backend: $.backend_id
    database: $.postgres_ip

phases:
  - phase: packet loss and a killed database
    for: 3s
    steps:
      - loss: {percent: 10%, target: haproxy}
      - {at: 1s, kill: postgres-slave2}
      - {at: 2s, start: postgres-slave2}
