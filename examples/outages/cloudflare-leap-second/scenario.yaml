scenario: cloudflare-leap-second
description: The clock steps back by 1 s, so the resolver measures a negative round-trip time and never recovers.

system:
  compose: docker-compose.yml
  use: {resolver: installed, upstream1: installed, upstream2: installed}

clients:
  - {name: users, get: http://localhost:8080/resolve, rate: 20/s, timeout: 5s}

phases:
  - phase: the old year
    for: 5s
  - phase: the new year
    for: 15s
    steps:
      - {clock: {offset: -1s, target: resolver}, for: 15s}

invariants:
  - no-failed-request
expected: {failures: [no-failed-request]}

variants:
  fixed:
    description: Durations are measured with a monotonic clock.
    system: {environment: {CLOCK: monotonic}}
    expected: {verdict: passed, failures: []}
