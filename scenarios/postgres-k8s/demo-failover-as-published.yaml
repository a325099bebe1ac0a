scenario: demo-failover-as-published
description: >
  The failover demo with the published configuration. Each dead backend address causes one slow request, and the
  restored backend gets no traffic. After the only backend is deleted, every request returns 502, although the rollout
  succeeds.

# demo-failover.yaml passes these checks. The `sequence` expectations match the symptoms that the exercise reports.
expected:
  failures:
    - max latency in "B"
    - distinct backends in "B.restore"
    - max latency in "C.drop"
    - success in "C.restore"
    - recovers

system:
  kubernetes: [k8s/base, k8s/as-published]
  namespace: highload-dns
  use:
    k3d-registry.localhost:5000/postgres-*: postgres
    k3d-registry.localhost:5000/haproxy: haproxy
    k3d-registry.localhost:5000/backend: users-api
    k3d-registry.localhost:5000/nginx: nginx
  forward: {8081: svc/nginx:80}
  # Fixed control plane delays: the phases below are timed against the expiry of the CoreDNS cache.
  cluster: {spread: 0%}

clients:
  - name: load-test
    get: http://localhost:8081/users
    think_time: 300ms
    timeout: 120s
    backend: {header: X-Upstream-Addr}
    database: {log: haproxy, matches: 'pg_pool/(pg[0-9]+)'}
    value: $.users
    keep_body: true

phases:
  - phase: "before"
    for: 14500ms
    load: off

  - phase: "0"
    requests: 12
    load: on
    expect:
      success: 100%
      distinct_backends: 2
      databases: {pg1: '> 30%', pg2: '> 30%'}

  - phase: "A, one replica"
    for: 3s
    load: off
    steps: [{scale: {postgres-replicas: 1}}]

  - phase: "A"
    requests: 15
    load: on
    expect:
      success: 100%
      distinct_backends: 2
      status: [200]

  # The last 5 of the demo's 20 requests, after HAProxy has detected the removal.
  - phase: "A, converged"
    requests: 5
    expect:
      success: 100%
      status: [200]
      distinct_databases: 1

  - phase: "A.restore, two replicas"
    for: 3s
    load: off
    steps: [{scale: {postgres-replicas: 2}}]

  # The demo's 12 requests, in two phases: first only the surviving replica serves them, then both.
  - phase: "A.restore, first"
    requests: 3
    load: on
    expect:
      success: 100%

  - phase: "A.restore"
    requests: 9
    load: on
    expect:
      success: 100%
      distinct_databases: 2

  - phase: "B, one backend"
    for: 3s
    load: off
    steps: [{scale: {backend: 1}}]

  - phase: "B"
    requests: 20
    load: on
    expect:
      success: 100%
      max_latency: < 1s
      # One request tries the dead address first. The surviving backend serves all of them.
      distinct_backends: 1
      sequence:
        - {requests: 0..19, latency: < 1s}
        - {requests: 1, latency: '> 3s'}
        - {requests: 0..19, latency: < 1s}

  - phase: "B.restore, two backends"
    for: 3s
    load: off
    steps: [{scale: {backend: 2}}]

  - phase: "B.restore"
    requests: 12
    load: on
    expect:
      success: 100%
      distinct_backends: 2

  - phase: "C, one backend"
    for: 3s
    load: off
    steps: [{scale: {backend: 1}}]

  - phase: "C, one replica"
    for: 3s
    load: off
    steps: [{scale: {postgres-replicas: 1}}]

  - phase: "C"
    requests: 10
    load: on
    expect:
      success: 100%

  - phase: "C.drop"
    requests: 15
    load: on
    steps: [{delete_pod: backend}]
    expect:
      max_latency: < 1s
      sequence:
        - {requests: 0..3, status: 200}
        - {requests: 1, status: [502, 504], latency: '> 2s'}
        - {requests: '>= 1', status: 502}

  - phase: "C.restore, rollout status"
    wait: {rollout: backend, within: 60s}
    load: off

  - phase: "C.restore"
    requests: 12
    load: on
    expect:
      success: 100%
      sequence:
        - {requests: 12, status: 502}

invariants:
  - every-request-answered
  - recovers: {within: 10s}

variants:
  late:
    description: With most seeds, the restored replica serves one of the first three requests. With this seed it gets traffic later.
    seed: 1
    phases: {"A.restore, first": {expect: {distinct_databases: 1}}}
