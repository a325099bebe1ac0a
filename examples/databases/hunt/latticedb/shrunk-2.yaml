scenario: latticedb-shrunk-2
description: A crash after a large value is overwritten leaves a database that cannot be opened. See BUG-2.md.
seed: 1
expected: {failures: [nodes-serve]}
system:
  compose: compose.yml
  startup_timeout: 2s
workload: {generate: bank, client: python3 /client.py, service: store, maintenance: [reopen]}
phases:
  - phase: workload
    for: 3s
    steps:
      - {at: 2500ms, for: 200ms, kill: store}
