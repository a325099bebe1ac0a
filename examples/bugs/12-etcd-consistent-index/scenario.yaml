scenario: etcd-consistent-index
description: Every member retains every acknowledged put.

system:
  compose: docker-compose.yml
  use: {etcd1: real, etcd2: real, etcd3: real}

workload: {service: client, command: python3 /workloads/etcd.py set 18}

phases:
  - {phase: setup, for: 3s}
  - phase: faults
    for: 15s
    explore:
      faults: [kill, crash_loop, failpoint, stress]
      services: ['etcd*']
      max_concurrent: 3
      duration: 100ms..3s

invariants:
  - set: {lag: 0s}

variants:
  fixed:
    system: {environment: {VERSION: 3.5.16}}
