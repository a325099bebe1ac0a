scenario: nats-power-loss
description: A replicated stream retains every acknowledged message when servers lose power.

system:
  compose: docker-compose.yml
  use: {nats1: real, nats2: real, nats3: real}

workload: {service: client, command: python3 /workloads/nats.py set 18}

phases:
  - {phase: setup, for: 3s}
  - phase: faults
    for: 15s
    explore:
      faults: [power_off, kill]
      services: ['nats*']
      max_concurrent: 3
      duration: 1s..10s

invariants:
  - set: {lag: 0s}

variants:
  fixed:
    system: {environment: {SYNC_INTERVAL: always}}
