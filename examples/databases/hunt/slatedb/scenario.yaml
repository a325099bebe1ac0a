scenario: slatedb
description: >-
  A batch is atomic, and durable once it is in the object store. The object store here is a directory, which does not promise
  to tolerate a power loss. https://pypi.org/project/slatedb/
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: store, maintenance: [rewrite, reopen]}
explore: {model: [crash]}
variants:
  bank: {workload: {generate: bank}}
