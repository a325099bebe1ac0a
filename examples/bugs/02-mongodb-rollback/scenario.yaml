scenario: mongodb-rollback
description: A replica set retains every acknowledged insert.

system:
  compose: docker-compose.yml
  use: {mongo1: real, mongo2: real, mongo3: real}

workload: {service: client, command: python3 /workloads/mongodb.py 20}

phases:
  - {phase: setup, for: 5s}
  - phase: faults
    for: 15s
    explore:
      faults: [partition]
      services: ['mongo*']
      max_concurrent: 2
      duration: 1s..10s

invariants:
  - set: {lag: 0s}

variants:
  fixed:
    system: {environment: {WRITE_CONCERN: majority}}
