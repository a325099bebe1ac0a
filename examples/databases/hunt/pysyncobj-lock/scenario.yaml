scenario: pysyncobj-lock
description: >-
  A lock has one holder, until that holder releases it or has been unresponsive for autoUnlockTime.
  https://pysyncobj.readthedocs.io/en/latest/batteries.html
system: {compose: compose.yml}
workload: {generate: lock, client: python3 /client.py, service: client, nodes: 'node*', concurrency: 3}
explore: {model: [crash, network]}
