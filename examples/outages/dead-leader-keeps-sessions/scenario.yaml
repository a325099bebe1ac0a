scenario: dead-leader-keeps-sessions
description: >
  The leader of a PostgreSQL cluster is isolated, and a new leader is elected within 30 s. A service with a single
  connection stays blocked on the old leader.

system:
  compose: docker-compose.yml
  use: {worker: {stub: {calls: [], pool: sqlalchemy}}, "*": emulator}

roles:
  leader: {among: ['m0', 'm1'], last_logged: the leader with the lock}

clients:
  - {name: jobs, post: 'http://localhost:8081/', think_time: 1s, timeout: 1h}

phases:
  - phase: settle
    for: 20s
    load: off
  - phase: before
    for: 10s
    load: on
    expect: {success: 100%}
  - phase: the leader is cut off
    for: 4m
    steps: [{isolate: leader, for: 4m}]
    expect: {max_latency: < 1m}

expected: {failures: [max latency in "the leader is cut off"]}

variants:
  fixed:
    description: HAProxy closes its connections to a server that is no longer the leader.
    system: {environment: {CONF: fixed}}
    expected: {verdict: passed, failures: []}
