scenario: numstore
description: >-
  Transactions are ACID. Power loss is not mentioned. https://pypi.org/project/pynumstore/
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [rewrite, reopen]}
explore: {model: [crash]}
variants:
  bank: {workload: {generate: bank}}
