scenario: primary-kill
description: >
  The primary is killed during writes and restarts with its volume. No acknowledged write is lost, because each commit
  is on the disks of the primary and one replica before the response.

system:
  kubernetes: [k8s/base, k8s/fixed]
  namespace: highload-dns
  use:
    k3d-registry.localhost:5000/postgres-*: postgres
    k3d-registry.localhost:5000/haproxy: haproxy
    k3d-registry.localhost:5000/backend: users-api
    k3d-registry.localhost:5000/nginx: nginx
  forward: {8081: svc/nginx:80}

clients:
  - name: writes
    post: http://localhost:8081/users
    body: Dora
    think_time: 100ms
    timeout: 30s
    backend: $.pod
    operation: {f: add, value: 1}
  - name: reads
    get: http://localhost:8081/users
    think_time: 200ms
    timeout: 30s
    backend: $.pod
    operation: {f: read, value: $.users}

phases:
  - phase: settle
    for: 10s
    load: off

  - phase: writing
    for: 10s
    load: on
    expect:
      success: 100%

  - phase: the primary is killed
    for: 30s
    steps:
      # Delayed, so that no write from the previous phase is still in flight.
      - {at: 100ms, kill: postgres-primary}
    expect:
      # Reads succeed. Writes fail until the primary is back.
      success: ">= 50%"

  - phase: writing again
    for: 20s
    expect:
      success: 100%

  - phase: read back
    for: 5s
    load: {writes: off}

invariants:
  - every-request-answered
  - counter: {from: 3, max_lag: 0s}
