scenario: minigraf
description: >-
  Transactions are ACID, and by default every write is synced before it returns.
  https://github.com/project-minigraf/minigraf#performance and PHILOSOPHY.md in that repository
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [checkpoint]}
explore: {model: [crash, power_loss]}
variants:
  workaround: {explore: {model: [crash]}} # See BUG-2.md.
