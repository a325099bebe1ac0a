scenario: zvec
description: >-
  The write-ahead log preserves every write after a process crash or a power loss. https://pypi.org/project/zvec/
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [flush, optimize, rewrite]}
explore: {model: [crash]}
variants:
  power-loss: {explore: {model: [crash, power_loss]}}
