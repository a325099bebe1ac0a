scenario: nats
description: >-
  With three replicas and sync_interval: always, a key-value bucket retains every acknowledged write, even after a power loss.
  Reads may be stale. https://docs.nats.io/nats-concepts/jetstream
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: client, nodes: 'nats*', concurrency: 3, maintenance: [step_down, rewrite]}
explore: {model: [crash, network, power_loss]}
invariants: [set: {lag: 30s}]
