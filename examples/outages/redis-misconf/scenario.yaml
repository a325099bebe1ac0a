scenario: redis-misconf
description: >
  The disk is full, so Redis cannot save its snapshot. It rejects all writes, although it has enough memory.

system:
  compose: docker-compose.yml
  use: {redis: installed, app: installed}

clients:
  - {name: visitors, post: http://localhost:8080/visits, rate: 5/s, timeout: 5s}

phases:
  - phase: baseline
    for: 20s
  - phase: the disk is full
    for: 30s
    steps:
      - {disk: {full: true, target: redis}, for: 30s}

invariants:
  - no-failed-request
expected: {failures: [no-failed-request]}

variants:
  fixed:
    description: Redis keeps accepting writes when a snapshot fails, which is acceptable for a cache.
    system: {environment: {STOP_WRITES: "no"}}
    expected: {verdict: passed, failures: []}
