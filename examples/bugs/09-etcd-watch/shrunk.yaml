# Failed check: set
# Replay: squall run examples/bugs/09-etcd-watch/shrunk.yaml

scenario: etcd-watch-shrunk
description: "Shrunk from etcd-watch: set fails."
seed: 5
expected: {failures: set}

system:
  compose: docker-compose.yml
  use: {etcd1: real, etcd2: real, etcd3: real}

phases:
  - phase: setup
    for: 3s
    steps:
      - exec: {target: client, command: [python3, /workloads/etcd.py, watch, "28"], within: 60m}

  - phase: faults
    for: 25s
    steps:
      - at: 7.1s
        for: 4.7s
        partition: {between: etcd1, and: [etcd2, etcd3]}
      - {at: 13.5s, for: 1.5s, kill: [etcd2, etcd3]}

invariants:
  - set: {lag: 0}
