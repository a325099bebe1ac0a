# Failed check: list-append
# Replay: squall run examples/bugs/03-galera-stale-read/shrunk.yaml

scenario: galera-stale-read-shrunk
description: "Shrunk from galera-stale-read: list-append fails."
seed: 3
expected: {failures: list-append}

system:
  compose: docker-compose.yml
  use: {galera1: real, galera2: real, galera3: real}
  start: warm

phases:
  - phase: setup
    for: 1s
    steps:
      - exec: {target: client, command: [python3, /workloads/galera.py, "4"], within: 60m}

invariants:
  - list-append: {consistency: strong-snapshot-isolation}
