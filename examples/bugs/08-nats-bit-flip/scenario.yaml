scenario: nats-bit-flip
description: Every replica of a stream retains every acknowledged message when the files of one server are corrupted.

system:
  compose: docker-compose.yml
  use: {nats1: real, nats2: real, nats3: real}

workload: {service: client, command: python3 /workloads/nats.py set 18}

phases:
  - {phase: setup, for: 3s}
  - phase: faults
    for: 15s
    explore:
      faults: [bit_flip, kill]
      services: ['nats*']
      max_concurrent: 1
      duration: 100ms..2s

invariants:
  - set: {lag: 0s}
