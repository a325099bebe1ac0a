# Failed check: set
# Replay: squall run examples/bugs/04-nats-power-loss/shrunk.yaml

scenario: nats-power-loss-shrunk
description: "Shrunk from nats-power-loss: set fails."
seed: 0
expected: {failures: set}

system:
  compose: docker-compose.yml
  use: {nats1: real, nats2: real, nats3: real}
  preemptions: []

phases:
  - phase: setup
    for: 3s
    steps:
      - exec: {target: client, command: [python3, /workloads/nats.py, set, "18"], within: 60m}

  - phase: faults
    for: 14s
    steps:
      - {at: 960ms, for: 1.2s, kill: nats1}
      - {at: 9.6s, for: 4.1s, power_off: [nats2, nats3]}

invariants:
  - set: {lag: 0}
