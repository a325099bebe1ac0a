scenario: latticedb
description: >-
  Transactions are atomic, and a commit is durable after a process crash or a power loss.
  https://github.com/jeffhajewski/latticedb/blob/main/book/src/guides/transactions.md
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [reopen]}
explore: {model: [crash, power_loss]}
variants:
  bank: {workload: {generate: bank}}
