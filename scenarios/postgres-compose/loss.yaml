scenario: loss
description: >
  25% of the packets to one database are lost. TCP retransmits them, which adds 1 s for a lost SYN and 200 ms for a lost
  segment. The delay doubles with each further loss.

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
      max_latency: < 100ms

  - phase: loss towards one database
    for: 30s
    steps:
      - loss: {to: postgres-slave2, percent: 25%}
    expect:
      success: ">= 95%"
      max_latency: "> 200ms"

  - phase: recovered
    for: 20s
    steps:
      - heal: all
    expect:
      success: ">= 99%"

invariants:
  - every-request-answered
  - recovers: {within: 10s}

variants:
  quarter: {}
  half:
    description: 50% of the packets to one database are lost.
    phases: {loss towards one database: {steps: [{loss: {to: postgres-slave2, percent: 50%}}]}}
