scenario: mysql-gone-away
description: MySQL closes a pooled connection after 8 idle hours overnight, so the first request in the morning fails.

system:
  compose: docker-compose.yml
  use: {mariadb: installed, app: installed}

clients:
  - {name: visitors, get: http://localhost:8080/, think_time: 1s}

phases:
  - phase: evening
    requests: 5
  - phase: night
    for: 9h
    load: off
  - phase: morning
    requests: 5
    load: on

invariants:
  - no-failed-request
expected: {failures: [no-failed-request]}

variants:
  fixed:
    description: The pool replaces connections that are older than an hour.
    system: {environment: {RECYCLE: 3600}}
    expected: {verdict: passed, failures: []}
