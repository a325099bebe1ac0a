scenario: zookeeper-epoch
description: Every server retains every acknowledged znode.

system: {compose: docker-compose.yml}

workload:
  generate: set
  client: python3 /client.py
  service: client
  nodes: 'zk*'

explore: {model: [crash, network, power_loss]}
