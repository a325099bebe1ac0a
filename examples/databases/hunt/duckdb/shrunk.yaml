# Issues 9667 and 17323 have the same error message.
# Pull request 25106 fixed a different overwrite of the previous checkpoint.
scenario: duckdb-shrunk
description: A power loss during a checkpoint tears a metadata block that the previous checkpoint uses. See BUG.md.
seed: 1
expected: {failures: [nodes-serve]}
system: {compose: compose.yml, startup_timeout: 2s}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [checkpoint]}
phases:
  - phase: workload
    for: 1s
    steps:
      - {at: 0s, when: {before: sync, path: /data/db, nth: 3, in: store}, for: 200ms, power_off: store}
