scenario: latticedb-shrunk-3
description: Two crashes without a close between them leave a database that cannot be opened. See BUG-3.md.
seed: 1
expected: {failures: [nodes-serve]}
system: {compose: compose.yml, startup_timeout: 2s}
workload: {generate: set, client: python3 /client.py, service: store}
phases:
  - phase: workload
    for: 7s
    steps:
      - {at: 2s, for: 200ms, kill: store}
      - {at: 6s, for: 200ms, kill: store}
