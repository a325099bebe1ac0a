scenario: blips
description: >
  The only database is unreachable for two health checks, too few to mark it down. The system must
  recover as soon as the partition heals.

system:
  compose: docker-compose.yml
  environment: {DB_PORT: "5433"}
  use: {squall/users-api: users-api, "*": emulator}

network: {latency: 200us, jitter: 200us}

clients:
  - name: load
    get: http://localhost:8080/data
    rate: 20/s
    timeout: 10s
    backend: $.backend_id
    database: $.postgres_ip

phases:
  - phase: light packet loss
    for: 3s
    steps:
      - {loss: {percent: 10%, target: database1}, for: 2s}

  - phase: short partition
    for: 1300ms
    steps:
      - {partition: {between: haproxy, and: database1}, for: 1200ms}

  - phase: partition healed
    for: 2s
    expect:
      success: 100%

invariants:
  - every-request-answered
  - no-empty-success
