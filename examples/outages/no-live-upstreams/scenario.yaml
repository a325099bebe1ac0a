scenario: no-live-upstreams
description: >
  After one failed request, nginx marks its only live server as unavailable for 10 s. Every request returns 502 with "no
  live upstreams" in the log, although the server is healthy.

system: {compose: docker-compose.yml, use: {example/music: stub, "*": emulator}}

clients:
  - {name: users, get: 'http://localhost:8080/', rate: 10/s, timeout: 5s}

phases:
  - phase: before
    for: 5s
    expect: {success: 100%}
  - phase: one connection breaks
    for: 1s
    steps: [{at: 500ms, http: {port: 9000, abort: true, target: music}, for: 100ms}]
  - phase: recovered
    for: 20s
    expect: {success: 100%}

expected: {failures: [success in "recovered"]}

variants:
  fixed:
    description: The upstream block has a single server and no `down` entry, so nginx never marks it unavailable.
    system: {environment: {CONF: fixed}}
    expected: {verdict: passed, failures: []}
