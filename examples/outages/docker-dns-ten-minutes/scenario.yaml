scenario: docker-dns-ten-minutes
description: >
  nginx re-resolves its upstream name, but Docker's DNS records have a TTL of 600 s. A server that restarts with a new
  address is unreachable for ten minutes.

system: {compose: docker-compose.yml, use: {example/api: stub, example/worker: stub, "*": emulator}}

clients:
  - {name: users, get: 'http://localhost:8080/', rate: 1/s, timeout: 5s}

phases:
  - phase: before
    for: 10s
    expect: {success: 100%}
  - phase: both are restarted
    for: 10s
    steps:
      - {at: 0s, stop: [api, worker]}
      - {at: 1s, start: worker}
      - {at: 2s, start: api}
  - phase: the next ten minutes
    for: 10m
    expect: {longest_outage: < 10s}
  - phase: afterwards
    for: 1m
    expect: {success: 100%}

expected: {failures: [longest outage in "the next ten minutes"]}

variants:
  fixed:
    description: "`resolver 127.0.0.11 valid=5s;` overrides the TTL."
    system: {environment: {CONF: valid}}
    expected: {verdict: passed, failures: []}
