scenario: replicas-cut-off
description: >
  HAProxy and the replicas are partitioned for 10 s. The backends become unready, so requests fail immediately. The
  system recovers a few seconds after the partition heals.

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
  - name: readers
    get: http://localhost:8081/users
    think_time: 200ms
    timeout: 30s
    database: {log: haproxy, matches: 'pg_pool/(pg[0-9]+)'}

phases:
  - phase: settle
    for: 16s
    load: off

  - phase: baseline
    for: 5s
    load: on
    expect:
      success: 100%
      distinct_databases: 2

  - phase: the replicas are cut off
    for: 10s
    steps:
      - {partition: {between: haproxy, and: postgres-replicas}, for: 10s}

  - phase: recovery
    for: 10s

  - phase: recovered
    for: 5s
    expect:
      success: 100%
      distinct_databases: 2

invariants:
  - every-request-answered
  - recovers: {within: 10s}
