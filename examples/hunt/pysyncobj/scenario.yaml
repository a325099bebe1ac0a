scenario: pysyncobj
description: >-
  Raft with a journal and snapshots retains every committed entry on every node. The journal is not synced, so power loss is
  excluded. https://github.com/bakwc/PySyncObj and https://pysyncobj.readthedocs.io
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: client, nodes: 'node*', concurrency: 3}
explore: {model: [crash, network]}
invariants: [set: {lag: 20s}]
