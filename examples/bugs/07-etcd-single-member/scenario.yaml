scenario: etcd-single-member
description: A cluster of one member retains every acknowledged put.

system:
  compose: docker-compose.yml
  use: {etcd1: real}

workload: {service: client, command: python3 /workloads/etcd.py set 12}

phases:
  - {phase: setup, for: 2s}
  - phase: faults
    for: 10s
    explore:
      faults: [kill, power_off, disk_stall, failpoint]
      services: [etcd1]
      max_concurrent: 2
      duration: 100ms..2s

invariants:
  - set: {lag: 0s}

variants:
  fixed:
    system: {environment: {VERSION: 3.4.23}}
