scenario: explore-restless
about: >
  One fault at a time hits one database or one instance of the application, as in explore.yaml, but the next
  fault comes only a second after the last. Is one of each always enough? With --explore, some seeds say no: see
  shrunk-restless.yaml.

may_fail:
  share: 20%
  in: success in "one at a time"
  because: >
    After one failure nginx leaves a backend alone for 10 s. If the other one fails in that time, it answers 502 by itself.
    Far more rarely a backend and a database swap their addresses, as in explore.yaml, and then the other database goes.
    Or the databases are paused so often that too many requests wait in one until HAProxy's `timeout server`.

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
      faults: [kill, stop, pause, power_off, isolate]
      services: [backend*, postgres-slave*]
      alive: {backend*: 1, postgres-slave*: 1}
      rest: 1s
    expect:
      success: ">= 95%"
