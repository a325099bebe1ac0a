scenario: lmdb-js-shrunk
description: After a power loss during the first transaction, later transactions are not synced. See BUG.md.
seed: 1
expected: {failures: [no-crash, nodes-serve]}
system: {compose: compose.yml, startup_timeout: 2s}
workload: {generate: set, client: node /client.mjs, service: store}
phases:
  - phase: workload
    for: 4s
    steps:
      - {at: 0s, when: {before: sync, path: /data/db/data.mdb, in: store}, for: 200ms, power_off: store}
      - {at: 3s, for: 200ms, power_off: store}
