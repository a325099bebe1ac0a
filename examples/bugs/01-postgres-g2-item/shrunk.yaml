# Failed check: list-append
# Replay: squall run examples/bugs/01-postgres-g2-item/shrunk.yaml

scenario: postgres-g2-item-shrunk
description: "Shrunk from postgres-g2-item: list-append fails."
seed: 1
expected: {failures: list-append}

system:
  compose: docker-compose.yml
  use: {postgres: real}
  preemptions: []
  start: warm

phases:
  - phase: setup
    for: 1ms
    steps:
      - exec: {target: client, command: [python3, /workloads/postgres.py, "3"], within: 60m}

invariants: [list-append]
