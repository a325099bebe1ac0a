# Failed check: set
# Replay: squall run examples/bugs/10-nats-split-brain/shrunk.yaml

scenario: nats-split-brain-shrunk
description: "Shrunk from nats-split-brain: set fails."
seed: 29
expected: {failures: set}

system:
  compose: docker-compose.yml
  use: {nats1: real, nats2: real, nats3: real}
  preemptions: []

phases:
  - phase: setup
    for: 750ms
    steps:
      - exec: {target: client, command: [python3, /workloads/nats.py, set, "28"], within: 60m}

  - phase: faults
    for: 13s
    steps:
      - {for: 2.2s, power_off: nats1}
      - at: 5.3s
        for: 1.1s
        partition: {from: nats1, to: nats2}
      - at: 6.9s
        for: 2.6s
        partition: {from: nats1, to: [nats2, nats3]}
      - {at: 7.1s, for: 1.4s, power_off: [nats2, nats3]}

invariants:
  - set: {lag: 0}
