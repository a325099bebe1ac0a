scenario: nats
description: >-
  With sync_interval: always, a write is replicated to a quorum and synced before it is acknowledged, so a power loss loses none.
  Reads may be stale. https://docs.nats.io/nats-concepts/jetstream
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: client, nodes: 'nats*', concurrency: 3, maintenance: [step_down, rewrite]}
explore: {model: [crash, network, power_loss]}
invariants: [set: {lag: 30s}]
variants:
  linearizable:
    description: >-
      Writes to a stream are linearizable, including conditional ones. Reads are not, so the client confirms each with a conditional
      write. https://docs.nats.io/nats-concepts/jetstream
    system: {preemptions: []}
    workload: {generate: linearizable, rate: 10/s, maintenance: [step_down]}
    invariants: [linearizable]
  membership: {workload: {maintenance: [step_down, scale]}}
