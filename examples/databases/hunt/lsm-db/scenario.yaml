scenario: lsm-db
description: >-
  Transactions are atomic, and with full write safety, a commit is durable after a process crash or a power loss.
  https://pypi.org/project/lsm-db/
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [flush, merge, rewrite, reopen]}
explore: {model: [crash, power_loss]}
variants:
  bank: {workload: {generate: bank}}
