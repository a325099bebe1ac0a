scenario: oxidedb
description: >-
  Transactions are atomic across processes and read from a snapshot, and a process crash loses nothing. Serializability is limited to
  one client, and commits are not synced, so power loss is excluded. https://pypi.org/project/oxidedb/
system: {compose: compose.yml}
workload: {generate: list-append, client: python3 /client.py, service: client, nodes: 'node*', concurrency: 2, rate: 5/s}
explore: {model: [crash, network]}
invariants: [list-append: {consistency: snapshot-isolation}]
