scenario: zookeeper-epoch
description: Every server retains every acknowledged znode.

system:
  compose: docker-compose.yml
  use: {zk1: real, zk2: real, zk3: real}

workload: {service: client, command: python3 /workloads/zookeeper.py 29}

phases:
  - {phase: setup, for: 4s}
  - phase: faults
    for: 25s
    explore:
      faults: [kill, crash_loop, failpoint, partition]
      services: ['zk*']
      max_concurrent: 3
      duration: 1s..10s

invariants:
  - set: {lag: 0s}
