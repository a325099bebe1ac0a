scenario: patroni-strict-mode
description: >
  The only standby of a PostgreSQL cluster is stopped. In strict synchronous mode every commit waits for a standby, so
  all writes block. Reads still succeed.

system:
  compose: docker-compose.yml
  use: {api: {stub: {calls: []}}, "*": emulator}

roles:
  leader: {among: ['m0', 'm1'], last_logged: the leader with the lock}
  standby: {among: ['m0', 'm1'], not: leader}

clients:
  - {name: writes, post: 'http://localhost:8081/', rate: 5/s, timeout: 5s}

phases:
  - phase: settle
    for: 30s
    load: off
  - phase: before
    for: 10s
    load: on
    expect: {success: 100%}
  - phase: the standby is down
    for: 40s
    steps: [{stop: standby, for: 40s}]
    expect: {longest_outage: < 30s}
  - phase: the standby is back
    for: 30s

expected: {failures: [longest outage in "the standby is down"]}

variants:
  fixed:
    description: Without `synchronous_mode_strict`, Patroni stops waiting for a standby that is down.
    system: {environment: {MODE: available}}
    expected: {verdict: passed, failures: []}
