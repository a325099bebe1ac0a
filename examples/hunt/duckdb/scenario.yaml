scenario: duckdb
description: >-
  Transactions are ACID, and a commit syncs the write-ahead log.
  https://duckdb.org/2024/09/25/changing-data-with-confidence-and-acid
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [checkpoint, rewrite, reopen]}
explore: {model: [crash, power_loss]}
variants:
  bank: {workload: {generate: bank}}
