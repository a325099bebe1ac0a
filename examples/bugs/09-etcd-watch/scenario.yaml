scenario: etcd-watch
description: A watch on each member delivers every acknowledged put once.

system:
  compose: docker-compose.yml
  use: {etcd1: real, etcd2: real, etcd3: real}

workload: {service: client, command: python3 /workloads/etcd.py watch 28}

phases:
  - {phase: setup, for: 3s}
  - phase: faults
    for: 25s
    explore:
      faults: [partition, kill]
      services: ['etcd*']
      max_concurrent: 3
      duration: 1s..10s

invariants:
  - set: {lag: 0s}

variants:
  fixed:
    system: {environment: {VERSION: 3.5.16}}
