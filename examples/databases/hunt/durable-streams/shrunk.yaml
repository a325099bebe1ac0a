scenario: durable-streams-shrunk
description: After a power loss during an append, later appends are acknowledged but cannot be read. See BUG.md.
seed: 3
expected: {failures: [set]}
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: client, nodes: server, concurrency: 1}
phases:
  - phase: workload
    for: 3s
    steps:
      - {at: 500ms, when: {before: sync, path: /data/streams/*, in: server}, for: 200ms, power_off: server}
invariants: [set: {lag: 0s}]
