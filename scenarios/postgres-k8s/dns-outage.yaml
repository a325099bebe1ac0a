scenario: dns-outage
description: >
  Cluster DNS queries fail for 20 s. nginx and HAProxy keep their cached addresses. The backend resolves the database
  name for each request, as most programs do, so only its requests fail.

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
  - name: load
    get: http://localhost:8081/users
    rate: 20/s
    timeout: 30s
    backend: $.pod
    database: {log: haproxy, matches: 'pg_pool/(pg[0-9]+)'}
    value: $.users

phases:
  - phase: settle
    for: 10s
    load: off

  - phase: baseline
    for: 10s
    load: on
    expect:
      success: 100%

  - phase: DNS fails for nginx and HAProxy
    for: 20s
    steps:
      - {dns: {respond: error, names: ['*'], target: [nginx, haproxy]}, for: 20s}
    expect:
      success: 100%
      max_latency: < 1s

  - phase: DNS fails for the backends too
    for: 20s
    steps:
      - {dns: {respond: error, names: ['*'], target: [nginx, haproxy, backend]}, for: 20s}
    expect:
      success: "< 50%"

  - phase: recovered
    for: 30s
    expect:
      # The cached DNS responses in CoreDNS and nginx must expire first.
      success: ">= 75%"

invariants:
  - every-request-answered
  - recovers: {within: 15s}
