# Issue 7281 reports rejections of correct updates, but not that they take effect.
scenario: nats-shrunk
description: A leader with a stalled disk rejects a conditional write that the next leader stores. See BUG.md.
expected: {failures: [linearizable]}
system:
  compose: compose.yml
  preemptions: []
  override: {services: {client: {environment: {WORKAROUNDS: "off"}}}}
workload: {generate: linearizable, client: python3 /client.py, service: client, nodes: 'nats*', concurrency: 3, rate: 10/s}
roles: {leader: {among: 'nats*', inferred_from: traffic}}
phases:
  - phase: workload
    for: 16s
    steps:
      - {at: 1s, for: 1s, disk: {operations: sync, target: leader, slow: 14s}}
