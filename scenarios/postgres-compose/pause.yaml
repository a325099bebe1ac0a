scenario: pause
description: >
  One database is paused for 10 s, as during heavy swapping or a VM migration. Its kernel still accepts connections, so
  only a health check that uses the PostgreSQL protocol detects the pause.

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

  - phase: one database is paused
    for: 10s
    steps:
      - pause: postgres-slave2
    expect:
      success: ">= 90%"
      databases: {postgres-slave1: "> 90%"}

  - phase: resumed
    for: 20s
    steps:
      - unpause: postgres-slave2
    expect:
      success: 100%
      databases: {postgres-slave1: 40%..60%, postgres-slave2: 40%..60%}

invariants:
  - every-request-answered
  - recovers: {within: 5s}
