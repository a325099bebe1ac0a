scenario: etcd
description: >-
  Key-value operations are durable and strictly serializable. A watch delivers each event once, in order and without gaps.
  https://etcd.io/docs/v3.5/learning/api_guarantees/
system: {compose: compose.yml}
workload:
  generate: linearizable
  client: python3 /client.py
  service: client
  nodes: 'etcd*'
  maintenance: [compact, defragment, move_leader]
explore: {model: [crash, network, power_loss, clock_skew]}
variants:
  set: {workload: {generate: set}}
  watch:
    system: {override: {services: {client: {environment: {READ_FROM: watch}}}}}
    workload: {generate: set, concurrency: 3, maintenance: [defragment, move_leader]}
  membership:
    system: {override: {services: {etcd1: {command: python3 /rejoin.py, volumes: [./rejoin.py:/rejoin.py:ro]}}}}
    explore: {model: [crash, network]}
