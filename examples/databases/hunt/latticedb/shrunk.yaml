scenario: latticedb-shrunk
description: A crash before the first close leaves a database that cannot be opened. See BUG.md.
seed: 1
expected: {failures: [nodes-serve]}
system:
  compose: compose.yml
  override: {services: {store: {environment: {WORKAROUNDS: "off"}}}}
  startup_timeout: 2s
workload: {generate: set, client: python3 /client.py, service: store}
phases:
  - phase: workload
    for: 1s
    steps:
      - {at: 500ms, for: 200ms, kill: store}
