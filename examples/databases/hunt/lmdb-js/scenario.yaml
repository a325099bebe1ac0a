scenario: lmdb-js
description: >-
  Transactions are atomic, and are durable when `db.flushed` resolves. With overlappingSync, which is the default, a power loss
  at any point leaves the database intact. https://www.npmjs.com/package/lmdb
system: {compose: compose.yml}
workload: {generate: set, client: node /client.mjs, service: store, maintenance: [rewrite, reopen]}
explore: {model: [crash, power_loss]}
variants:
  bank: {workload: {generate: bank}}
