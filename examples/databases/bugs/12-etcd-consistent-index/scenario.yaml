scenario: etcd-consistent-index
description: Every member retains every acknowledged put.

system: {compose: docker-compose.yml}

workload:
  generate: set
  client: python3 /clients/etcd.py
  service: client
  nodes: 'etcd*'
  maintenance: [compact, defragment, move_leader]

explore: {model: [crash, network, power_loss]}

variants:
  fixed:
    system: {environment: {VERSION: 3.5.16}}
