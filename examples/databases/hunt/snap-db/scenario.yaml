scenario: snap-db
description: >-
  Transactions are atomic, and writes survive a crash or a power loss.
  https://www.npmjs.com/package/snap-db
system: {compose: compose.yml}
workload: {generate: set, client: node /client.mjs, service: store, maintenance: [rewrite, reopen]}
explore: {model: [crash, power_loss]}
variants:
  bank: {workload: {generate: bank}}
