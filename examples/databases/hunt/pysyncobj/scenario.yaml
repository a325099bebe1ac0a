scenario: pysyncobj
description: >-
  The log is replicated with Raft, and each record is saved to the journal on receipt. The documentation makes no further
  promise about durability, and the journal is not synced, so power loss is excluded.
  https://github.com/bakwc/PySyncObj and https://pysyncobj.readthedocs.io
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: client, nodes: 'node*', concurrency: 3}
explore: {model: [crash, network]}
invariants: [set: {lag: 20s}]
