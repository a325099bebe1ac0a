scenario: nats-bit-flip
description: Every replica of a stream retains every acknowledged message when the files of a minority are corrupted.

system: {compose: docker-compose.yml}

workload:
  generate: set
  client: python3 /clients/nats.py
  service: client
  nodes: 'nats*'
  maintenance: [step_down]

explore: {model: [crash, network, power_loss, corruption]}
