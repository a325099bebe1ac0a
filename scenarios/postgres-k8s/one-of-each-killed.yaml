scenario: one-of-each-killed
description: >
  A replica and then a backend are killed and restarted. This scenario uses the Compose version of the system, so it
  runs both in the simulation and on Docker.

system:
  compose: docker-compose.yml
  use:
    k3d-registry.localhost:5000/postgres-*: postgres
    k3d-registry.localhost:5000/haproxy: haproxy
    k3d-registry.localhost:5000/backend: users-api
    k3d-registry.localhost:5000/nginx: nginx

clients:
  - name: load
    get: http://localhost:8081/data
    rate: 20/s
    timeout: 10s
    backend: {header: X-Upstream-Addr}
    database: $.postgres_ip

phases:
  # No startup dependency waits for HAProxy to discover the replicas.
  - {phase: settle, for: 5s, load: off}

  - phase: two of each
    for: 15s
    load: on
    expect:
      success: 100%
      databases: {postgres-replica-1: 40%..60%, postgres-replica-2: 40%..60%}

  - phase: one replica
    for: 15s
    # Delayed, so that no request from the previous phase is still in flight.
    steps: [{at: 500ms, kill: postgres-replica-1}]
    expect:
      success: "> 99%"
      max_latency: < 1s
      databases: {postgres-replica-2: "> 95%"}

  - phase: one backend
    for: 15s
    steps:
      - start: postgres-replica-1
      - {at: 520ms, kill: backend-1}
    expect:
      # A request connecting to the dead backend when its DNS record disappears gets a 504: nginx does not retry it.
      success: "> 98%"
      max_latency: < 1s
      backends: {backend-2: "> 95%"}

  - phase: two of each again
    for: 15s
    steps: [{start: backend-1}]
    expect:
      success: 100%
      backends: {backend-1: "> 35%", backend-2: "> 35%"}
      databases: {postgres-replica-1: "> 35%", postgres-replica-2: "> 35%"}

invariants:
  - every-request-answered
  - recovers: {within: 5s}
  # nginx re-resolves the backends every second, and skips a failed one for 1 s. Round robin is then exact.
  - balanced-after-recovery: {within: 5s, tolerance: 2%}
