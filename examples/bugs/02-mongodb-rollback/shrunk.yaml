# Failed check: set
# Replay: squall run examples/bugs/02-mongodb-rollback/shrunk.yaml

scenario: mongodb-rollback-shrunk
description: "Shrunk from mongodb-rollback: set fails."
seed: 8
expected: {failures: set}

system:
  compose: docker-compose.yml
  use: {mongo1: real, mongo2: real, mongo3: real}
  preemptions: []

phases:
  - phase: setup
    for: 5s
    steps:
      - exec: {target: client, command: [python3, /workloads/mongodb.py, "20"], within: 60m}

  - phase: faults
    for: 15s
    steps:
      - at: 4.8s
        for: 9.2s
        partition: {between: mongo2, and: client}
      - at: 6.6s
        for: 4.2s
        partition: {from: [mongo2, mongo3], to: mongo1}

invariants:
  - set: {lag: 0}
