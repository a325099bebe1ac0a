# Failed check: set
# Replay: squall run examples/bugs/07-etcd-single-member/shrunk.yaml

scenario: etcd-single-member-shrunk
description: "Shrunk from etcd-single-member: set fails."
seed: 2
expected: {failures: set}

system:
  compose: docker-compose.yml
  use: {etcd1: real}
  preemptions: []

phases:
  - phase: setup
    for: 2s
    steps:
      - exec: {target: client, command: [python3, /workloads/etcd.py, set, "12"], within: 60m}

  - phase: faults
    for: 7s
    steps:
      - at: 3.9s
        when: {before: write, path: /data/member/wal/*.wal, in: etcd1, within: 805ms, stall: 20ms}
        for: 275ms
        power_off: etcd1

invariants:
  - set: {lag: 0}
