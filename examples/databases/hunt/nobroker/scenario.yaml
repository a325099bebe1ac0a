scenario: nobroker
description: >-
  An enqueued job is synced, and is delivered at least once after a crash at any point, including during compaction.
  https://pypi.org/project/nobroker/
system: {compose: compose.yml}
workload: {generate: queue, client: python3 /client.py, service: store, maintenance: [compact]}
explore: {model: [crash, power_loss]}
invariants: [queue: {allow_duplicates: true}]
