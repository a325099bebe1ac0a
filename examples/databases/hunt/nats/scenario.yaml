scenario: nats
description: >-
  With sync_interval: always, a write is replicated to a quorum and synced before it is acknowledged, so a power loss loses none.
  Reads may be stale. https://docs.nats.io/nats-concepts/jetstream
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: client, nodes: 'nats*', concurrency: 3, maintenance: [step_down, rewrite]}
explore: {model: [crash, network, power_loss]}
invariants: [set: {lag: 30s}]
