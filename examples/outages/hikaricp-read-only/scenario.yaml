scenario: hikaricp-read-only
description: >
  The leader of a PostgreSQL cluster is restarted, and the other member is promoted. The service's pool keeps
  connections to the old leader, which is now read-only, so writes fail until those connections expire.

system:
  compose: docker-compose.yml
  use: {api: {stub: {calls: []}}, "*": emulator}

roles:
  leader: {among: ['m0', 'm1'], last_logged: the leader with the lock}

clients:
  - {name: writes, post: 'http://localhost:8081/', rate: 5/s, timeout: 10s}

phases:
  - phase: settle
    for: 20s
    load: off
  - phase: before
    for: 10s
    load: on
    expect: {success: 100%}
  - phase: the leader is restarted
    for: 30s
    steps: [restart: leader]
  - phase: half a minute later
    for: 30s
    expect: {success: 100%}

expected: {failures: [success in "half a minute later"]}

variants:
  fixed:
    description: HAProxy closes its connections to a server that is no longer the leader.
    system: {environment: {CONF: fixed}}
    expected: {verdict: passed, failures: []}
