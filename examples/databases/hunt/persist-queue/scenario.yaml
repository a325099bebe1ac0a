scenario: persist-queue
description: >-
  The file-based queue retains its items after a process crash. https://pypi.org/project/persist-queue/
system: {compose: compose.yml}
workload: {generate: queue, client: python3 /client.py, service: store}
explore: {model: [crash]}
invariants: [queue: {allow_duplicates: true}]
