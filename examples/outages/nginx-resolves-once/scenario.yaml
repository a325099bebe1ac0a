scenario: nginx-resolves-once
description: >
  Two containers restart and swap addresses. nginx resolved its upstream name only at startup, so it now connects to the
  wrong container.

system: {compose: docker-compose.yml, use: {example/api: stub, example/worker: stub, "*": emulator}}

clients:
  - {name: users, get: 'http://localhost:8080/', rate: 10/s, timeout: 5s}

phases:
  - phase: before
    for: 5s
    expect: {success: 100%}
  - phase: both are restarted
    for: 6s # longer than the 5 s for which the fixed variant caches an address
    steps:
      - {at: 0s, stop: [api, worker]}
      - {at: 1s, start: worker}
      - {at: 2s, start: api}
  - phase: both are back
    for: 20s
    expect: {success: 100%}

expected: {failures: [success in "both are back"]}

variants:
  fixed:
    description: nginx re-resolves the name every 5 s.
    system: {environment: {CONF: again}}
    expected: {verdict: passed, failures: []}
