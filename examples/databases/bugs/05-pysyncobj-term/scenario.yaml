scenario: pysyncobj-term
description: Every node of a replicated list retains every acknowledged element.

system: {compose: docker-compose.yml}

workload:
  generate: set
  client: python3 /client.py
  service: client
  nodes: 'node*'

explore: {model: [crash, network]}

variants:
  fixed:
    system: {environment: {VERSION: 0.3.17}}
