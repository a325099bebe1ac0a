scenario: snap-db-shrunk
description: Without any fault, a flush of the log loses and corrupts values. See BUG.md.
seed: 1
expected: {failures: [set]}
system:
  compose: compose.yml
  override: {services: {store: {environment: {WORKAROUNDS: "off"}}}}
workload: {generate: set, client: node /client.mjs, service: store}
phases:
  - {phase: workload, for: 5s}
invariants: [set: {lag: 0s}]
