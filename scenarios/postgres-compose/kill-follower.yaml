scenario: kill-follower
description: >
  One of the two databases is killed under load and restarted. HAProxy redispatches failed connections to the other
  server, and balances again after the restart. Only a request in flight on the killed database can fail.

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
  - phase: both databases
    for: 20s
    expect:
      success: 100%
      databases: {postgres-slave1: 45%..55%, postgres-slave2: 45%..55%}

  - phase: one database
    for: 20s
    steps:
      - kill: postgres-slave2
    expect:
      success: "> 99.5%"
      max_latency: < 2s
      databases: {postgres-slave1: "> 95%"}

  - phase: both again
    for: 20s
    steps:
      - start: postgres-slave2
    expect:
      success: 100%
      databases: {postgres-slave1: 40%..60%, postgres-slave2: 40%..60%}

invariants:
  - every-request-answered
  - recovers: {within: 5s}
  # Covers only the backends. The last phase checks the balance of the databases.
  - balanced-after-recovery: {within: 5s, tolerance: 2%}
