scenario: turso
description: >-
  With PRAGMA synchronous = FULL, every transaction is synced. Only OFF is documented to risk corruption after a crash.
  https://github.com/tursodatabase/turso/blob/main/docs/sql-reference/pragmas.mdx
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [checkpoint, rewrite, reopen]}
explore: {model: [crash, power_loss]}
variants:
  bank: {workload: {generate: bank}}
