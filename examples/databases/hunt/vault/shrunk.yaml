scenario: vault-shrunk
description: A node that was unsealed twice stays active after it has lost the leadership. See BUG.md.
expected: {failures: [nodes-serve]}
system:
  compose: compose.yml
  preemptions: []
  override: {services: {client: {environment: {WORKAROUNDS: "off"}}}}
workload: {generate: set, client: python3 /client.py, service: client, nodes: 'vault*', concurrency: 3, rate: 5/s}
phases:
  - phase: workload
    for: 20s
    steps:
      - {at: 1s, for: 4s, isolate: vault1}
      - {at: 7s, for: 4s, isolate: vault2}
      - {at: 12s, for: 4s, isolate: vault3} # Only vault2 can then win the next election.
      - {at: 16s, for: 4s, isolate: vault1}
