scenario: partition
description: >
  HAProxy and one database are partitioned for 10 s: packets are dropped silently. Open sessions block until `timeout
  server` (2 s). New sessions go to the other database after 300 ms, or immediately once the health check has marked the
  server down.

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

  - phase: haproxy is cut off from one database
    for: 10s
    steps:
      - partition: {between: haproxy, and: postgres-slave2}
    expect:
      success: ">= 99%"
      max_latency: < 2.1s
      databases: {postgres-slave1: "> 90%"}

  - phase: healed
    for: 20s
    steps:
      - heal: all
    expect:
      success: 100%
      databases: {postgres-slave1: 40%..60%, postgres-slave2: 40%..60%}

invariants:
  - every-request-answered
  - recovers: {within: 5s}
