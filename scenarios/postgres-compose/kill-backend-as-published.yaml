scenario: kill-backend-as-published
description: >
  The original exercise: a backend is killed while the load test is idle, and then the load test resumes. The first
  request takes about 15 s, because nginx's kernel keeps sending to the stale ARP entry until its probes fail. Each
  later attempt takes 3 s.

# kill-backend.yaml has the same latency limit, and passes. The `latency` expectations match the delays of the exercise.
expected:
  failures:
    - max latency in "the load test runs with one backend"
    - max latency in "the dead address is tried again"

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
      backends: {backend1: 40%..60%, backend2: 40%..60%}

  - phase: a backend is killed while idle
    for: 75s
    load: off
    steps:
      - {at: 70s, kill: backend1}

  - phase: the load test runs with one backend
    for: 40s
    load: on
    expect:
      success: 100%
      max_latency: < 2s
      latency: {max: 14s..16s}
      only_backends: [backend2]

  - phase: the dead address is tried again
    for: 20s
    expect:
      success: 100%
      max_latency: < 2s
      latency: {max: 3s..3500ms}

  - phase: the backend is back
    for: 20s
    steps:
      - restart: backend1
    expect:
      success: 100%
      backends: {backend1: "> 20%"}

invariants:
  - every-request-answered
  - no-failed-request
