scenario: heroku-2013
description: >
  Each of three servers handles one request at a time, and an occasional request takes 3 s. The router keeps sending
  every third request to the busy server while the other two are idle.

system:
  compose: docker-compose.yml
  use: {dyno1: installed, dyno2: installed, dyno3: installed, "*": emulator}

clients:
  - {name: users, get: 'http://localhost:8080/', rate: 10/s, timeout: 30s}
  - {name: reports, get: 'http://localhost:8080/report', rate: 0.2/s, timeout: 30s}

phases:
  - phase: settle
    for: 5s
    load: off
  - phase: normal load
    for: 60s
    load: on
    expect: {latency: {p90: < 200ms}}

expected: {failures: [latency p90 in "normal load"]}

variants:
  fixed:
    description: The router queues requests and sends each to an idle server.
    system: {environment: {ROUTER: fixed}}
    expected: {verdict: passed, failures: []}
