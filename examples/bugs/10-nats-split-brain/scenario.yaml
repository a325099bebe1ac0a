scenario: nats-split-brain
description: Every replica of a stream retains every acknowledged message if only one server loses unsynced data.

system:
  compose: docker-compose.yml
  use: {nats1: real, nats2: real, nats3: real}

workload: {service: client, command: python3 /workloads/nats.py set 28}

phases:
  - {phase: setup, for: 3s}
  - phase: faults
    for: 25s
    explore:
      faults: [power_off, pause, partition]
      services: ['nats*']
      max_concurrent: 3
      duration: 1s..10s

invariants:
  - set: {lag: 0s}

variants:
  fixed:
    system: {environment: {SYNC_INTERVAL: always}}
