scenario: zvec-shrunk-2
description: After a crash during a flush, the replay of an upsert deletes its own document. See BUG-2.md.
seed: 1
expected: {failures: [set]}
system:
  compose: compose.yml
  override: {services: {store: {environment: {WORKAROUNDS: "off"}}}}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [flush]}
phases:
  - phase: workload
    for: 3s
    steps:
      - {at: 0s, when: {after: sync, path: /data/db/idmap.*/MANIFEST-*, in: store}, for: 200ms, kill: store}
invariants: [set: {lag: 0s}]
