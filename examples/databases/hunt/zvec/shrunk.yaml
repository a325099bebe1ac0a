scenario: zvec-shrunk
description: With one thread in Arrow's pool, a query of several segments never returns. See BUG.md.
seed: 7
expected: {failures: [nodes-serve]}
system:
  compose: compose.yml
  startup_timeout: 2s
  override: {services: {store: {environment: {OMP_NUM_THREADS: 1, WORKAROUNDS: "off"}}}}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [flush, optimize, rewrite]}
phases:
  - {phase: workload, for: 5s}
