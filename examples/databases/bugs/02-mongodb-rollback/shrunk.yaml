# From seed 40000, shrunk by `squall shrink` and then manually.
scenario: mongodb-rollback-shrunk
description: "Shrunk from mongodb-rollback at seed 40000: set fails."
seed: 40000
expected: {failures: "set: lost"}

system:
  compose: docker-compose.yml
  override:
    services:
      client:
        entrypoint: [sleep]
        command: [infinity]
        healthcheck: {disable: true}
  preemptions: []

workload: {generate: set, client: [python3, /client.py], service: client, nodes: mongo*}

phases:
  - phase: workload
    for: 6s
    steps:
      - at: 2s
        for: 4s
        partition: {between: mongo1, and: [mongo2, mongo3]}

invariants: [set]
