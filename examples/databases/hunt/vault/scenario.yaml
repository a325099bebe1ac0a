scenario: vault
description: >-
  With integrated storage, a write is committed when a quorum has stored it durably. Reads follow Consul's default consistency
  mode, which permits stale reads after a leader change, so they are not linearizable.
  https://developer.hashicorp.com/vault/docs/internals/integrated-storage and https://developer.hashicorp.com/vault/docs/enterprise/consistency
system: {compose: compose.yml}
workload: {generate: set, client: python3 /client.py, service: client, nodes: 'vault*', maintenance: [step_down]}
explore: {model: [crash, network, power_loss]}
