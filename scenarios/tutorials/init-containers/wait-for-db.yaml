scenario: wait-for-db
description: >
  The application pods start before the database exists. Their init containers wait for its DNS name and then for its
  port. Later the database pod is deleted and recreated with the same name and data.

system:
  kubernetes: shop.k8s.yaml
  use: {example.com/shop/app: users-api, "*": emulator}

clients:
  - name: load
    get: http://localhost:30081/users
    rate: 10/s
    timeout: 30s
    backend: $.pod
    value: $.users

phases:
  - phase: baseline
    for: 10s
    expect:
      success: 100%
      backends: {app-0: "> 20%", app-1: "> 20%"}

  - phase: the database is deleted
    for: 60s
    steps:
      - delete_pod: db-0

  - phase: recovered
    for: 20s
    expect:
      success: 100%

invariants:
  # Without a database no pod is ready, and a Service without endpoints refuses connections.
  - recovers: {within: 40s}
