scenario: mongodb-rollback
description: A replica set retains every acknowledged insert.

system: {compose: docker-compose.yml}

workload:
  generate: set
  client: python3 /client.py
  service: client
  nodes: 'mongo*'

explore: {model: [crash, network, power_loss]}

variants:
  fixed:
    system: {environment: {WRITE_CONCERN: majority}}
