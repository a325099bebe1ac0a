scenario: overgraph
description: >-
  A write transaction commits atomically. In immediate mode, every write is synced to a log that is replayed after a crash.
  https://pypi.org/project/overgraph/
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [flush, compact, rewrite, reopen]}
explore: {model: [crash, power_loss]}
variants:
  bank: {workload: {generate: bank}}
