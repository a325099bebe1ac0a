scenario: pysyncobj-term
description: Every node of a replicated list retains every acknowledged element.

system:
  compose: docker-compose.yml
  use: {node1: real, node2: real, node3: real}

workload: {service: client, command: python3 /workloads/syncobj.py 28}

phases:
  - {phase: setup, for: 3s}
  - phase: faults
    for: 25s
    explore:
      faults: [kill, pause, partition]
      services: ['node*']
      max_concurrent: 3
      duration: 1s..10s

invariants:
  - set: {lag: 0s}

variants:
  fixed:
    system: {environment: {VERSION: 0.3.17}}
