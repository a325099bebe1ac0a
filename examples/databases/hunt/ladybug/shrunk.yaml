# Pull requests 978 and 993 added checks for similar corruption.
scenario: ladybug-shrunk
description: A power loss during a checkpoint loses column data that was not synced before the checkpoint committed. See BUG.md.
seed: 1
expected: {failures: [set]}
system: {compose: compose.yml, discard_unsynced: all, startup_timeout: 2s}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [checkpoint]}
phases:
  - phase: workload
    for: 5s
    steps:
      - {at: 0s, when: {before: sync, path: /data/db, in: store}, for: 200ms, power_off: store}
