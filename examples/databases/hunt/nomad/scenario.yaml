scenario: nomad
description: >-
  Variables are stored in the Raft log, and a write with a check-and-set index succeeds only if the variable is unchanged. Reads may be
  stale, so the client confirms each with such a write. https://developer.hashicorp.com/nomad/api-docs/variables/variables
system: {compose: compose.yml, preemptions: []}
workload:
  generate: linearizable
  client: python3 /client.py
  service: client
  nodes: 'node*'
  concurrency: 3
  rate: 10/s
  maintenance: [transfer_leadership, rotate_key, collect_garbage]
explore: {model: [crash, network, power_loss]}
variants:
  membership: {workload: {maintenance: [transfer_leadership, remove_peer]}}
