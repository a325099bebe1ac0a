# Failed check: set
# Replay: squall run examples/bugs/05-pysyncobj-term/shrunk.yaml

scenario: pysyncobj-term-shrunk
description: "Shrunk from pysyncobj-term: set fails."
seed: 3
expected: {failures: set}

system:
  compose: docker-compose.yml
  use: {node1: real, node2: real, node3: real}
  preemptions: []

phases:
  - phase: setup
    for: 3s
    steps:
      - exec: {target: client, command: [python3, /workloads/syncobj.py, "28"], within: 60m}

  - phase: faults
    for: 12s
    steps:
      - {at: 7.5s, for: 1.3s, kill: [node1, node3]}
      - {at: 9.2s, for: 2.2s, pause: node2}

invariants:
  - set: {lag: 0}
