scenario: chaos
description: >
  A Chaos Mesh file delays the responses of one database. Then an inline Chaos Mesh document kills one of the two
  backends, chosen by the seed. Its replacement starts immediately.

system:
  compose: docker-compose.yml
  use: {squall/users-api: users-api, "*": emulator}

clients:
  - name: load
    get: http://localhost:8080/data
    rate: 50/s
    timeout: 30s
    backend: $.backend_id
    database: $.postgres_ip

phases:
  - phase: baseline
    for: 10s
    expect:
      success: 100%
      latency: {max: < 50ms}

  - phase: one database is slow
    for: 10s
    steps:
      - {chaos: chaos/slow-database.yaml, for: 10s}
    expect:
      success: 100%
      # The slow database serves half of the requests, each with several round trips.
      latency: {p90: '> 60ms', p99: < 2s}

  - phase: one backend is killed and replaced
    for: 10s
    steps:
      - at: 2s
        chaos:
          apiVersion: chaos-mesh.org/v1alpha1
          kind: PodChaos
          metadata: {name: one-backend}
          spec:
            action: pod-kill
            mode: one
            selector:
              expressionSelectors:
                - {key: app, operator: In, values: [backend1, backend2]}
    expect:
      success: ">= 99%"

  - phase: recovered
    for: 10s
    expect:
      success: 100%
      latency: {max: < 50ms}

invariants:
  - every-request-answered
  - recovers: {within: 5s}
