scenario: minigraf-shrunk-2
description: A power loss during a checkpoint leaves a database that cannot be opened. See BUG-2.md.
seed: 5
expected: {failures: [nodes-serve]}
system: {compose: compose.yml, startup_timeout: 2s}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [checkpoint]}
phases:
  - phase: workload
    for: 2s
    steps:
      - {at: 0s, when: {before: sync, path: /data/db.graph, nth: 2, in: store}, for: 200ms, power_off: store}
