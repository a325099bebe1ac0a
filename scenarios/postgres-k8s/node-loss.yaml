scenario: node-loss
about: >
  A machine loses its power and comes back. Its pods are dead, but nobody says so: DNS names them until the
  cluster gives the node up. nginx and HAProxy notice by themselves, as long as neither of them, nor the last
  pod of a tier, was on that machine.

may_fail:
  share: 1%
  in: ['success in "one is dead"']
  because: >
    The readiness check of the backend that survives asks a replica. If that one dies during the question, the check times out. The
    backend gives the same answer for a second, so the next probe fails, too. For about 6 s, DNS then names only the dead backend.

system:
  kubernetes: [k8s/base, k8s/cured]
  namespace: highload-dns
  programs:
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
  # There is one nginx, one HAProxy and one primary. Whose node dies is away until its pods are evicted, 5 minutes later. So they
  # move away first, and one of each pair moves there.
  - phase: the third machine is empty
    for: 30s
    load: off
    steps:
      - {drain: node-3, for: 30s}

  - phase: one of each pair moves there
    for: 30s
    steps:
      - {cordon: [node-1, node-2], for: 20s}
      - delete_pod: [backend-1, postgres-replicas-1]

  - phase: three machines
    for: 10s
    load: on
    expect:
      success: 100%

  - phase: one is dead
    for: 90s
    steps:
      - power_off: node-3
    expect:
      success: ">= 99%"
      # What was on its way to the machine when it died waits for nginx (proxy_read_timeout 5s).
      longest_stall: < 6s

  - phase: it is back
    for: 60s
    steps:
      - power_on: node-3
    expect:
      success: ">= 99%"

invariants:
  - every-request-answered
  - recovers: {within: 30s}
