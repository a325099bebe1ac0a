scenario: turso
description: >-
  Transactions and PRAGMA synchronous = FULL are compatible with SQLite, whose commits are atomic, and durable after a power
  loss. https://github.com/tursodatabase/turso/blob/main/COMPAT.md
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [checkpoint, rewrite, reopen]}
explore: {model: [crash, power_loss]}
variants:
  bank: {workload: {generate: bank}}
