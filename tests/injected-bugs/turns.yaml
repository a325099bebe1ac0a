scenario: turns
description: >
  All writes need the same lock, and a backend is killed while holding it. The database must release the lock.

system:
  compose: docker-compose.yml
  environment: {DB_PORT: "5433", TABLE: turns.sql}
  use: {squall/users-api: users-api, "*": emulator}

network: {latency: 200us, jitter: 200us}

clients:
  - name: add
    post: http://localhost:8080/users
    body: jane.doe
    rate: 4/s
    timeout: 10s
    backend: $.pod

phases:
  - phase: serialized writes
    for: 2s
    steps:
      - latency: {delay: 20ms, jitter: 5ms, target: database1}
    expect:
      success: 100%

  - phase: backend2 killed
    for: 1s
    steps:
      - {at: 410ms, kill: backend2}

  - phase: only backend1 serves
    for: 5s
    expect:
      success: 100%

invariants:
  - recovers: {within: 2s}
