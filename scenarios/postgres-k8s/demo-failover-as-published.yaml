scenario: demo-failover-as-published
description: >
  The failover demo with the published configuration. The scenario passes because it expects the failures that the
  original exercise showed. The restored replica gets traffic late, and the restored backend gets none. Each dead
  backend address causes one slow request. After the only backend is deleted, every request returns 502, although the
  rollout succeeds.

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
    requests: 20
    load: on
    expect:
      success: 100%
      distinct_backends: 2
      sequence:
        - {requests: 20, status: 200}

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
      # The new backend gets no requests.
      distinct_backends: 1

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
      success: 0%
      sequence:
        - {requests: 12, status: 502}

# The last phase expects that the system does not recover.
recovery: false

invariants:
  - every-request-answered

variants:
  late:
    description: With most seeds, the restored replica serves one of the first three requests. With this seed it gets traffic later.
    seed: 1
    phases: {"A.restore, first": {expect: {distinct_databases: 1}}}
