scenario: celery-redis-restart
description: Redis is down for 10 s. The Celery worker reconnects, but never consumes another task.

system:
  compose: docker-compose.yml
  use: {redis: installed, web: installed, worker: installed}

clients:
  - {name: users, get: http://localhost:8080/, rate: 2/s, timeout: 5s}

phases:
  - phase: baseline
    for: 10s
  - phase: without Redis
    for: 10s
    steps: [stop: redis]
  - phase: Redis is back
    for: 40s
    steps: [start: redis]

invariants:
  - recovers: {within: 20s}
expected: {failures: [recovers]}

variants:
  fixed:
    description: The worker exits when it loses its connection, and Docker restarts it.
    system: {environment: {RETRY: "false"}}
    expected: {verdict: passed, failures: []}
