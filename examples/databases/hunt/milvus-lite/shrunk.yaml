# As a workaround, the client ignores identical rows. That does not prevent another failure: a second crash, during the next flush, can
# truncate a segment that the manifest lists. Opening the collection then fails with `Parquet file size is 0 bytes`.
scenario: milvus-lite-shrunk
description: A crash during a flush duplicates the flushed rows. See BUG.md.
seed: 3
expected: {failures: [set]}
system:
  compose: compose.yml
  override: {services: {store: {environment: {WORKAROUNDS: "off"}}}}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [flush]}
phases:
  - phase: workload
    for: 2s
    steps:
      - {at: 0s, when: {before: remove, path: /data/db/collections/rows/wal/*, in: store}, for: 200ms, kill: store}
