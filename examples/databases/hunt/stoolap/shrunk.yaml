scenario: stoolap-shrunk
description: A crash during a checkpoint loses the rows that were committed since the previous one. See BUG.md.
seed: 1
expected: {failures: [set]}
system:
  compose: compose.yml
  override: {services: {store: {environment: {WORKAROUNDS: "off"}}}}
workload: {generate: set, client: python3 /client.py, service: store}
phases:
  - phase: workload
    for: 5s
    steps:
      - {at: 0s, when: {before: rename, path: /data/db/volumes/items/manifest.*, in: store}, for: 200ms, kill: store}
