scenario: ladybug
description: >-
  Transactions are atomic, and a commit is durable after a system crash. https://docs.ladybugdb.com/cypher/transaction
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [checkpoint, rewrite, reopen]}
explore: {model: [crash, power_loss]}
variants:
  bank: {workload: {generate: bank}}
  workaround: {explore: {model: [crash]}} # No power losses.
