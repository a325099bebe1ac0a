scenario: zvec-shrunk-4
description: Writes are acknowledged before the write-ahead log is synced. See BUG-4.md.
seed: 1
expected: {failures: [set]}
system: {compose: compose.yml, discard_unsynced: data}
workload: {generate: set, client: python3 /client.py, service: store}
phases:
  - phase: workload
    for: 3s
    steps:
      - {at: 0s, exec: {target: store, command: [python3, -c, "import os; os.sync()"]}}
      - {at: 1s, for: 200ms, power_off: store}
invariants: [set: {lag: 0s}]
