scenario: node-loss
description: >
  A node loses power and restarts. DNS keeps returning its pods until the cluster marks the node as not ready. nginx and
  HAProxy detect the failure themselves, provided the node ran neither of them nor the last pod of a tier.

allow_failure:
  rate: 1%
  checks: ['success in "one node is down"']
  reason: >
    The surviving backend's readiness check queries a replica. If that replica loses power during the query, the check
    times out. The backend caches the result for 1 s, so the next probe also fails. For several seconds, DNS then returns only
    the dead backend.

system:
  kubernetes: [k8s/base, k8s/fixed]
  namespace: highload-dns
  use:
    k3d-registry.localhost:5000/postgres-*: postgres
    k3d-registry.localhost:5000/haproxy: haproxy
    k3d-registry.localhost:5000/backend: users-api
    k3d-registry.localhost:5000/nginx: nginx
  forward: {8081: svc/nginx:80}
  cluster: {nodes: [node-1, node-2, node-3]}

clients:
  - name: load
    get: http://localhost:8081/users
    rate: 20/s
    timeout: 30s
    backend: $.pod
    database: {log: haproxy, matches: 'pg_pool/(pg[0-9]+)'}
    value: $.users

phases:
  # nginx, HAProxy and the primary have one pod each, which would be down until eviction, 5 minutes
  # after a node failure. So first drain node-3, then move one backend and one replica onto it.
  - phase: drain node-3
    for: 30s
    load: off
    steps:
      - {drain: node-3, for: 30s}

  - phase: move pods to node-3
    for: 30s
    steps:
      - {cordon: [node-1, node-2], for: 20s}
      - delete_pod: [backend-1, postgres-replicas-1]

  - phase: three nodes
    for: 10s
    load: on
    expect:
      success: 100%

  - phase: one node is down
    for: 90s
    steps:
      - power_off: node-3
    expect:
      success: ">= 99%"
      # Requests in flight to the node when it fails block until nginx's proxy_read_timeout (5 s).
      max_latency: < 6s

  - phase: it is back
    for: 60s
    steps:
      - power_on: node-3
    expect:
      success: ">= 99%"

invariants:
  - every-request-answered
  - recovers: {within: 30s}
  # The node boots in 30 s plus jitter. Its pod must then become ready, and two DNS caches (5 s and 1 s) must expire.
  - balanced-after-recovery: {within: 50s, tolerance: 2%}
