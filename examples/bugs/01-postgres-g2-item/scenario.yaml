scenario: postgres-g2-item
description: Transactions at the isolation level `serializable` have no dependency cycle.

system:
  compose: docker-compose.yml
  use: {postgres: real}
  start: warm

workload: {service: client, command: python3 /workloads/postgres.py 3}

phases:
  - {phase: setup, for: 1s}
  - phase: faults
    for: 2s
    explore:
      faults: [pause, stress, disk]
      services: [postgres]
      max_concurrent: 1
      duration: 100ms..1s

invariants:
  - list-append: {consistency: serializable}

variants:
  fixed:
    system: {environment: {VERSION: "13.2"}}
