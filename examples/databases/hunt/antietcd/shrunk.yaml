# This scenario was reduced by hand from the variant `range-reads`. It passes with point reads.
# The project's own tracker was not searched.
scenario: antietcd-shrunk
description: A range read returns an uncommitted write, which the next leader discards. See BUG.md.
seed: 5
expected: {failures: [linearizable]}
system:
  compose: compose.yml
  preemptions: []
  override: {services: {client: {environment: {READS: range}}}}
workload: {generate: linearizable, client: python3 /client.py, service: client, nodes: 'node*', concurrency: 3, rate: 10/s}
roles: {leader: {among: 'node*', inferred_from: traffic}}
phases:
  - phase: workload
    for: 6s
    steps:
      - {for: 6s, latency: {delay: 160ms, between: [node1, node2, node3], and: [node1, node2, node3]}}
      - {at: 980ms, for: 3600ms, partition: {between: leader, and: [node1, node2, node3]}}
