scenario: jwt-not-yet-valid
description: The login server's clock is 2 s ahead, so the API rejects every token as not yet valid.

system:
  compose: docker-compose.yml
  use: {api: installed, login: installed}

clients:
  - {name: users, get: http://localhost:8080/, rate: 5/s, timeout: 5s}

phases:
  - phase: clocks agree
    for: 5s
  - phase: a clock is ahead
    for: 10s
    steps:
      - {clock: {offset: 2s, target: login}, for: 10s}

invariants:
  - no-failed-request
expected: {failures: [no-failed-request]}

variants:
  fixed:
    description: Token validation allows 10 s of clock skew.
    system: {environment: {LEEWAY: 10}}
    expected: {verdict: passed, failures: []}
