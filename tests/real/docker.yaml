scenario: every fault
description: >
  Injects every fault that Docker supports and checks the effect of most: `squall run tests/real/docker.yaml --on docker`.

system:
  compose: ../../scenarios/postgres-compose/docker-compose.yml
  use: {squall/users-api: users-api, "*": emulator}
  override:
    services: {postgres-slave2: {volumes: ['disk:/var/tmp']}}
    volumes: {disk: {}}

clients:
  - {name: load, get: 'http://localhost:8080/data', rate: 20/s, timeout: 10s, backend: $.backend_id, database: $.postgres_ip}
  - {name: other, get: 'http://localhost:8080/data', rate: 40/s, timeout: 10s, backend: $.backend_id, database: $.postgres_ip}
  - {name: inside, get: 'http://backend1:5000/health', rate: 2/s, timeout: 3s}

phases:
  - {phase: baseline, for: 4s, expect: {success: 100%}}

  - phase: partition
    for: 6s
    steps:
      - {partition: {between: haproxy, and: postgres-slave2}, for: 6s}
    expect:
      databases: {postgres-slave1: "> 85%"}

  - phase: client partitioned
    for: 6s
    steps:
      - {at: 1s, partition: {between: load, and: nginx}, for: 3s}
    expect:
      max_latency: "> 2s"
      latency: {p50: "< 100ms"} # the other client is unaffected

  - phase: loss
    for: 10s
    steps:
      - {loss: {percent: 40%, between: nginx, and: backend1}, for: 9s}
    expect:
      max_latency: "> 190ms" # the first retransmission

  - phase: pause
    for: 8s
    steps:
      - {pause: backend1, for: 4s}
      - {at: 1s, stress: {target: backend2, cpu: 1}, for: 4s}
      - {at: 6s, exec: {target: backend1, command: [sh, -c, "exit 0"]}}
    expect:
      backends: {backend2: "> 55%"}

  - phase: a database is reset, a backend restarts
    for: 8s
    steps:
      # psql exits with 2 if its connection is reset, and otherwise with 0 after 6 s. Starting it can take over a second.
      - {exec: {target: postgres-slave2, command: [psql, -h, postgres-slave1, -U, postgres, -c, SELECT pg_sleep(6)], status: 2}}
      - {at: 3s, reset: {between: postgres-slave2, and: postgres-slave1}}
      - {at: 1s, restart: backend2}

  - phase: backend recreated
    for: 10s
    steps:
      - {recreate: backend1}

  - phase: injected 503 for half of the requests
    for: 6s
    steps:
      - {http: {port: 5000, respond: 503, percent: 50%, target: [backend1, backend2]}, for: 6s}
    expect:
      status: {503: 35%..65%}
      backends: {backend1: 30%..70%}

  - phase: DNS errors
    for: 6s
    steps:
      - {dns: {respond: error, names: ['haproxy*'], target: backend1}, for: 5s}
    expect:
      backends: {backend2: "> 55%"}

  - phase: database power loss
    for: 10s
    steps:
      - {power_off: postgres-slave2, for: 5s}
    expect:
      databases: {postgres-slave1: "> 60%"}

  - phase: full disk and CPU stress
    for: 6s
    steps:
      - {disk: {full: true, target: postgres-slave2}, for: 3s}
      - {stress: {cpu: 1, load: 33%, target: backend1}, for: 4s}
      - {at: 1s, exec: {target: postgres-slave2, command: [dd, if=/dev/zero, of=/var/tmp/more, bs=1M, count=1], status: 1}}
      - {at: 5s, exec: {target: postgres-slave2, command: [dd, if=/dev/zero, of=/var/tmp/more, bs=1M, count=1]}}

  - phase: bandwidth limit on a backend
    for: 8s
    steps:
      - {rate: {rate: 16kbit, burst: 1500B, queue: 64KiB, to: backend1}, for: 7s}
    expect:
      backends: {backend2: "> 80%"}
