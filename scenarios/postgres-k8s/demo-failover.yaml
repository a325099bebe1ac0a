scenario: demo-failover
description: >
  The failover demo with the fixed configuration. No request fails while each tier has a running pod, and restored pods
  get traffic again. When the only backend is deleted, errors stop as soon as its replacement is ready.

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
    for: 16s
    load: off

  - phase: "0"
    requests: 12
    load: on
    expect:
      success: 100%
      values: [3]
      max_latency: < 1s
      distinct_backends: 2
      databases: {pg1: 30%..70%, pg2: 30%..70%}

  - phase: "A, one replica"
    for: 3s
    load: off
    steps: [{scale: {postgres-replicas: 1}}]

  - phase: "A"
    requests: 15
    load: on
    expect:
      success: 100%
      values: [3]
      max_latency: < 1s
      distinct_backends: 2

  # The last 5 of the demo's 20 requests. The removed pod has left the DNS caches of CoreDNS (5 s) and the proxy (1 s).
  - phase: "A, converged"
    requests: 5
    expect:
      success: 100%
      values: [3]
      max_latency: < 1s
      distinct_databases: 1

  - phase: "A.restore, two replicas"
    for: 3s
    load: off
    steps: [{scale: {postgres-replicas: 2}}]

  - phase: "A.restore"
    requests: 12
    load: on
    expect:
      success: 100%
      values: [3]
      max_latency: < 1s
      distinct_backends: 2

  - phase: "B, one backend"
    for: 3s
    load: off
    steps: [{scale: {backend: 1}}]

  - phase: "B"
    requests: 15
    load: on
    expect:
      success: 100%
      values: [3]
      max_latency: < 1s
      # HAProxy has discovered the second replica 10 s after its restart: 2 s for
      # the base backup, 5 s of CoreDNS cache, and 1 s of HAProxy's own cache.
      distinct_databases: 2

  - phase: "B, converged"
    requests: 5
    expect:
      success: 100%
      values: [3]
      max_latency: < 1s
      distinct_backends: 1

  # nginx uses the second backend within 9 s: 2 s of startup, 5 s of CoreDNS cache, 1 s of its own cache.
  - phase: "B.restore, two backends"
    for: 6s
    load: off
    steps: [{scale: {backend: 2}}]

  - phase: "B.restore"
    requests: 12
    load: on
    expect:
      success: 100%
      values: [3]
      max_latency: < 1s
      distinct_backends: 2
      databases: {pg1: '> 0%', pg2: '> 0%'}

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
      values: [3]
      max_latency: < 1s

  - phase: "C.drop"
    requests: 15
    load: on
    steps: [{delete_pod: backend}]
    expect:
      # Requests may fail until the new pod is ready and in DNS. See C.restore.
      status: [200, 502]
      max_latency: < 1s
      values: [3]

  - phase: "C.restore, rollout status"
    wait: {rollout: backend, within: 60s}
    load: off

  - phase: "C.restore"
    requests: 12
    load: on
    expect:
      success: 100%
      values: [3]
      max_latency: < 1s
      distinct_backends: 1
      distinct_databases: 1
      sequence:
        - {requests: 12, status: 200}

invariants:
  - every-request-answered
  - no-empty-success
  - recovers: {within: 10s}

tolerance: {absolute: 500ms} # for `squall compare`
