scenario: oxidedb-shrunk
description: Without any fault, a transaction overwrites an append that another client has committed. See BUG.md.
seed: 1
expected: {failures: [list-append]}
system:
  compose: compose.yml
  override: {services: {client: {environment: {WORKAROUNDS: "off"}}}}
workload: {generate: list-append, client: python3 /client.py, service: client, nodes: 'node*', concurrency: 3, rate: 100/s}
phases:
  - {phase: workload, for: 1s}
invariants: [list-append: {consistency: snapshot-isolation, lag: 1s}]
