scenario: haproxy-notices-too-late
description: >
  The application on one of two servers stops, and that server returns 404 for every request. HAProxy checks every 2 s
  and needs two failed checks. Until then, half of the requests return 404.

system: {compose: docker-compose.yml, use: {example/sabrix: stub, "*": emulator}}

clients:
  - {name: users, get: 'http://localhost:8080/', rate: 20/s, timeout: 5s}

phases:
  - phase: settle
    for: 5s
    load: off
  - phase: before
    for: 5s
    load: on
    expect: {success: 100%}
  - phase: one application is down
    for: 20s
    steps: [{http: {port: 9080, respond: 404, target: host1}, for: 15s}]
    expect: {success: 100%}

expected: {failures: [success in "one application is down"]}

variants:
  fixed:
    description: HAProxy retries a 404 or 503 on the other server (`retry-on`).
    system: {environment: {CONF: fixed}}
    expected: {verdict: passed, failures: []}
