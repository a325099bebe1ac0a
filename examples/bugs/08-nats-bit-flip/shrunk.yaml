# Failed check: set
# Replay: squall run examples/bugs/08-nats-bit-flip/shrunk.yaml

scenario: nats-bit-flip-shrunk
description: "Shrunk from nats-bit-flip: set fails."
seed: 7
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
    for: 15s
    steps:
      - {at: 490ms, for: 1.6s, kill: [nats1, nats2, nats3]}
      - {at: 6s, for: 820ms, kill: [nats2, nats3]}
      - {at: 12.6s, for: 2s, stop: nats1}
      - {at: 14.4s, bit_flip: nats1}

invariants:
  - set: {lag: 0}
