scenario: duckdb
description: >-
  Transactions are atomic, and a commit is durable after a process crash or a power loss.
  https://duckdb.org/2024/09/25/changing-data-with-confidence-and-acid
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [checkpoint, rewrite, reopen]}
explore: {model: [crash, power_loss]}
variants:
  bank: {workload: {generate: bank}}
  workaround: {system: {discard_unsynced: all}} # No torn writes.
