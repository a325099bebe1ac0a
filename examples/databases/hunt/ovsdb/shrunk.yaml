# The project's mailing lists were not searched.
scenario: ovsdb-shrunk
description: A compaction crashes a server that has left its cluster and cannot join it again. See BUG.md.
expected: {failures: [no-crash]}
system:
  compose: compose.yml
  preemptions: []
  override: {services: {node2: {environment: {WORKAROUNDS: "off"}}}}
workload: {generate: set, client: python3 /client.py, service: client, nodes: 'node*', concurrency: 3, rate: 5/s}
phases:
  - phase: workload
    for: 14s
    steps:
      - {at: 1s, exec: {target: node2, command: ovs-appctl --target=/tmp/control cluster/leave test}}
      - {at: 1500ms, for: 12s, isolate: node2}
