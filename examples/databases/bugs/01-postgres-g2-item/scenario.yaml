scenario: postgres-g2-item
description: Transactions at the isolation level `serializable` have no dependency cycle.

system: {compose: docker-compose.yml, start: warm}

workload:
  generate: list-append
  client: python3 /clients/postgres.py
  service: client
  nodes: postgres
  concurrency: 6
  rate: 1000/s

phases:
  - phase: faults
    for: 3s
    explore: {model: [crash, network, power_loss]}

invariants:
  - list-append: {consistency: serializable}

variants:
  fixed:
    system: {environment: {VERSION: "13.2"}}
