scenario: split
about: >
  The network splits in two. Two of the three databases and two members of etcd are on one side, and one of each
  is on the other. If the leader is in the smaller part, the larger part elects another one. If it is in the
  larger part, nothing changes.

system:
  compose: docker-compose.yml
  profiles: [witness, three]
  without: [exporter0, exporter1, exporter2, prometheus, alertmanager, telegram]
  environment: {MEMBERS: 'pg0=pg0:5432,pg1=pg1:5432,pg2=pg2:5432'}
  up_within: 120s

network: {latency: 200us, jitter: 50us}

seed: 1

clients:
  - name: reads
    get: http://localhost:8080/WeatherForecast?limit=20
    rate: 20/s
    timeout: 20s
    keep_alive: true
    backend: {header: X-Upstream-Addr}
  - name: writes
    post: http://localhost:8080/Cities
    headers: {content-type: application/json}
    body: '{"name":"${name}"}'
    draw: {name: [Bree, Dale, Hobbiton, Rivendell]}
    rate: 5/s
    timeout: 20s
    keep_alive: true
    backend: {header: X-Upstream-Addr}

roles:
  leader: {of: 'pg*', last_said: the leader with the lock}
  replica: {of: 'pg*', not: leader}
  third: {of: 'pg*', not: [leader, replica]}

phases:
  - phase: it comes up
    for: 30s
    load: off

  - phase: calm
    for: 10s
    load: on
    expect:
      success: 100%

  - phase: fault
    for: 80s
    steps:
      - {at: 5s, partition: {between: [leader, etcd0], and: [replica, third, etcd1, etcd2, haproxy, nginx, weather1, weather2, weather3]}, for: 60s}

  - phase: all well
    for: 40s
    expect:
      success: 100%

  - phase: read back
    for: 15s
    load: off
    steps:
      - {at: 0s, exec: {in: witness, command: [curl, -s, -X, POST, 'http://localhost:8090/stop']}}

invariants:
  - one-primary
  - no-fail-back: {within: 60s}
  - never-restarts: {of: 'weather*'}
  - loss-bounded: {maximum_lag_bytes: 1048576, ttl: 30s}
  - writes-go-on: {within: 35s}

variants:
  leader-in-the-minority: {}
  leader-in-the-majority:
    phases:
      fault:
        steps:
          - {at: 5s, partition: {between: [replica, etcd0], and: [leader, third, etcd1, etcd2, haproxy, nginx, weather1, weather2, weather3]}, for: 60s}
