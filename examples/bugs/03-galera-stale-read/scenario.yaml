scenario: galera-stale-read
description: A transaction observes every transaction that committed before it began, on any node.

system:
  compose: docker-compose.yml
  use: {galera1: real, galera2: real, galera3: real}
  start: warm

workload: {service: client, command: python3 /workloads/galera.py 4}

phases:
  - {phase: setup, for: 1s}
  - phase: faults
    for: 3s
    explore:
      faults: [partition, pause, latency]
      services: ['galera*']
      max_concurrent: 1
      duration: 100ms..2s

invariants:
  - list-append: {consistency: strong-snapshot-isolation}

variants:
  fixed:
    system: {environment: {SYNC_WAIT: "1"}}
