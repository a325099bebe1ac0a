# Failed check: lock
# Replay: squall run examples/bugs/06-etcd-lease/shrunk.yaml

scenario: etcd-lease-shrunk
description: "Shrunk from etcd-lease: lock fails."
seed: 2
expected: {failures: lock}

system:
  compose: docker-compose.yml
  use: {etcd1: real, etcd2: real, etcd3: real}
  preemptions: []

phases:
  - phase: setup
    for: 3s
    steps:
      - exec: {target: client, command: [python3, /workloads/etcd.py, lock, "28"], within: 60m}

  - phase: faults
    for: 17s
    steps:
      - at: 7.9s
        for: 8.5s
        disk: {operations: sync, target: etcd2, slow: 8.5s}

invariants: [lock]
