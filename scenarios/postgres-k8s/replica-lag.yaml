scenario: replica-lag
description: >
  The link from the primary to one replica becomes slow. No request fails, because a commit waits for only one replica.
  But reads from the lagging replica miss acknowledged writes, so `counter` is expected to fail.

seed: 1
expected: {verdict: failed}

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
    think_time: 500ms
    timeout: 30s
    backend: $.pod
    operation: {f: add, value: 1}
  - name: reads
    get: http://localhost:8081/users
    think_time: 200ms
    timeout: 30s
    backend: $.pod
    database: {log: haproxy, matches: 'pg_pool/(pg[0-9]+)'}
    operation: {f: read, value: $.users}

phases:
  - phase: settle
    for: 10s
    load: off

  - phase: baseline
    for: 10s
    load: on
    expect:
      success: 100%

  - phase: one replica lags
    for: 30s
    steps:
      - latency: {delay: 3s, between: postgres-primary, and: postgres-replicas-1}
    expect:
      success: ">= 99%"

  - phase: recovered
    for: 20s
    steps:
      - heal: all
    expect:
      success: 100%

invariants:
  - no-failed-request
  - counter: {from: 3, max_lag: 0s}
