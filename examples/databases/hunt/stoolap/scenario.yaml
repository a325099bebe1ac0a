scenario: stoolap
description: >-
  Transactions are atomic. With sync_mode=full, every write is synced to a log that is replayed after a crash.
  https://pypi.org/project/stoolap-python/
system: {compose: compose.yml}
# The client's workaround for BUG.md covers only inserts, so `rewrite` is omitted, and `bank` can still fail.
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [checkpoint, reopen]}
explore: {model: [crash, power_loss]}
variants:
  bank: {workload: {generate: bank}}
  workaround: {workload: {generate: bank, maintenance: [rewrite, reopen]}} # See BUG.md.
