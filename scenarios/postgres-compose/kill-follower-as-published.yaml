scenario: kill-follower-as-published
description: >
  The original exercise: a database is killed during the load test. HAProxy takes about 10 s to mark it down. A
  connection attempt blocks for `timeout connect` (10 s) and is then redispatched to the other server. With the load
  test's pause, this explains the 11 s gap between responses in the exercise.

# With up to 2% of the seeds, the database is executing a query at the time of the kill, and that request also gets a 503.
seed: 1
# kill-follower.yaml passes this check.
expected: {failures: [max latency in "a database is killed"]}

system:
  compose: docker-compose.yml
  environment: {VARIANT: as-published}
  use: {squall/users-api: users-api, "*": emulator}

clients:
  - name: load-test
    get: http://localhost:8080/data
    think_time: 500ms
    timeout: 120s
    backend: $.backend_id
    database: $.postgres_ip

phases:
  - phase: normal operation
    for: 10s
    expect:
      success: 100%
      databases: {postgres-slave1: 40%..60%, postgres-slave2: 40%..60%}

  - phase: a database is killed
    for: 30s
    steps:
      - kill: postgres-slave2
    expect:
      success: 100%
      max_latency: < 2s
      # The delay that the exercise reports.
      latency: {max: 10s..11s}
      databases: {postgres-slave1: "> 90%"}

  - phase: it is back
    for: 20s
    steps:
      - start: postgres-slave2
    expect:
      success: 100%
      databases: {postgres-slave1: "> 30%", postgres-slave2: "> 30%"}

invariants:
  - every-request-answered
  - no-failed-request
