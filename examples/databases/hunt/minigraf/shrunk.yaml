scenario: minigraf-shrunk
description: A crash during the first checkpoint loses part of a committed transaction. See BUG.md.
seed: 4
expected: {failures: [set]}
system:
  compose: compose.yml
  override: {services: {store: {environment: {WORKAROUNDS: "off"}}}}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [checkpoint]}
phases:
  - phase: workload
    for: 2s
    steps:
      - {at: 0s, when: {before: sync, path: /data/db.graph, in: store}, for: 200ms, kill: store}
