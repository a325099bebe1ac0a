scenario: explore
about: >
  Whatever happens to one database or one instance of the application, the others are enough. Nearly every
  request succeeds, and all of them do once everything is mended. Without --explore there is no fault.

may_fail:
  share: 2%
  in:
    - backend backend1 in "all well"
    - backend backend2 in "all well"
    - database postgres-slave1 in "all well"
    - database postgres-slave2 in "all well"
  because: >
    A container that starts gets the lowest address that is free. If a database goes down while a backend comes back, or the other way
    round, they may swap addresses. nginx and HAProxy resolved the names once, so they never find these two again.

system:
  compose: docker-compose.yml
  programs: {squall/users-api: users-api}

clients:
  - name: load
    get: http://localhost:8080/data
    rate: 50/s
    timeout: 30s
    backend: $.backend_id
    database: $.postgres_ip

phases:
  - phase: one at a time
    for: 60s
    explore:
      services: [backend*, postgres-slave*]
      alive: {backend*: 1, postgres-slave*: 1}
      rest: 12s   # nginx does without a backend for 10 s after a failure: fail_timeout
    expect:
      success: ">= 90%"

  - phase: all is mended
    for: 15s

  - phase: all well
    for: 15s
    expect:
      success: 100%
      longest_stall: < 1s
      backends: {backend1: 40%..60%, backend2: 40%..60%}
      databases: {postgres-slave1: 40%..60%, postgres-slave2: 40%..60%}

invariants:
  - every-request-answered
  - recovers: {within: 15s}
