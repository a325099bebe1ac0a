scenario: pysyncobj-shrunk
description: A restart during log compaction discards the entries after the snapshot. See BUG.md.
seed: 1
expected: {failures: [set]}
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: client, nodes: 'node*', concurrency: 3}
phases:
  - phase: workload
    for: 8s
    steps:
      - {at: 0s, when: {after: rename, path: /data/dump, in: node1}, stall: 6s}
      - {at: 0s, when: {after: rename, path: /data/dump, in: node2}, stall: 6s}
      - {at: 0s, when: {after: rename, path: /data/dump, in: node3}, stall: 6s}
      - {at: 5s, for: 200ms, kill: [node1, node2, node3]}
invariants: [set: {lag: 20s}]
