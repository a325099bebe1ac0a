scenario: nats-power-loss
description: A replicated stream retains every acknowledged message when servers lose power.

system: {compose: docker-compose.yml}

workload:
  generate: set
  client: python3 /clients/nats.py
  service: client
  nodes: 'nats*'
  maintenance: [step_down]

explore: {model: [crash, network, power_loss, corruption]}

variants:
  fixed:
    system: {environment: {SYNC_INTERVAL: always}}
    explore: {model: [crash, network, power_loss]} # bug 8 has no fix
