scenario: overgraph-shrunk
description: A restart reverts the updates that were flushed during a background compaction. See BUG.md.
seed: 2
expected: {failures: [bank]}
system: {compose: compose.yml}
workload: {generate: bank, client: python3 /client.py, service: store, maintenance: [flush]}
phases:
  - phase: workload
    for: 4s
    steps:
      # Segment 4 is the output of the first compaction, which removes segment 1 after it has updated the manifest.
      - {at: 0s, when: {before: rename, path: /data/db/segments/seg_0004, in: store}, stall: 1s}
      - {at: 0s, when: {before: remove, path: /data/db/segments/seg_0001/*, in: store}, for: 200ms, kill: store}
