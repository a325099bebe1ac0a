scenario: etcd-watch
description: A watch on each member delivers every acknowledged put once.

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
