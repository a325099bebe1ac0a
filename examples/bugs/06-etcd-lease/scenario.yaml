scenario: etcd-lease
description: A lock has one holder for as long as etcd renews its lease.

system:
  compose: docker-compose.yml
  use: {etcd1: real, etcd2: real, etcd3: real}

workload: {service: client, command: python3 /workloads/etcd.py lock 28}

phases:
  - {phase: setup, for: 3s}
  - phase: faults
    for: 25s
    explore:
      faults: [disk_stall]
      services: ['etcd*']
      max_concurrent: 2
      duration: 1s..10s

invariants:
  - lock

variants:
  fixed:
    system: {environment: {VERSION: 3.5.16}}
