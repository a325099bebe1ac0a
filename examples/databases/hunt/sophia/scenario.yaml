scenario: sophia
description: >-
  Transactions are ACID, and with log.sync, every commit is synced. https://pypi.org/project/sophy/ and
  http://sophia.systems/v2.2/conf/log.html
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [compact, rewrite, reopen]}
explore: {model: [crash, power_loss]}
variants:
  bank: {workload: {generate: bank}}
