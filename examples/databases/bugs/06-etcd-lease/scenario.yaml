scenario: etcd-lease
description: A lock has one holder for as long as etcd renews its lease.

system: {compose: docker-compose.yml}

workload:
  generate: lock
  client: python3 /clients/etcd.py
  service: client
  nodes: 'etcd*'
  concurrency: 9
  maintenance: [compact, defragment, move_leader]

explore: {model: [crash, network, power_loss]}

variants:
  fixed:
    system: {environment: {VERSION: 3.5.16}}
