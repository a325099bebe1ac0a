scenario: darudb
description: >-
  After a process crash or a power loss, the file has the state of the last commit. https://github.com/jooy2/darudb#why-darudb
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [compact, rewrite, reopen]}
explore: {model: [crash, power_loss]}
variants:
  bank: {workload: {generate: bank}}
