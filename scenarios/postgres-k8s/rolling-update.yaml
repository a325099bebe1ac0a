scenario: rolling-update
description: >
  The backend is updated to a new image and later restarted, under load. No request fails: each new pod is ready before
  an old one terminates, and old pods keep serving until they receive no more traffic.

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

  - phase: the old image
    for: 10s
    load: on
    expect:
      success: 100%
      distinct_backends: 2

  - phase: a new image
    for: 40s
    steps:
      - set_image: {backend: "k3d-registry.localhost:5000/backend:next"}
    expect:
      success: 100%
      max_latency: < 1s
      distinct_backends: 4

  - phase: a restart
    for: 40s
    steps:
      - rollout_restart: backend
    expect:
      success: 100%
      max_latency: < 1s
      distinct_backends: 4

invariants:
  - every-request-answered
  - no-failed-request
