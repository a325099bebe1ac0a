scenario: galera-stale-read
description: A transaction observes every transaction that committed before it began, on any node.

system: {compose: docker-compose.yml, start: warm}

workload:
  generate: list-append
  client: python3 /clients/mysql.py
  service: client
  nodes: 'galera*'
  concurrency: 6
  rate: 200/s

phases:
  - phase: faults
    for: 4s
    explore: {model: [crash, network], target_sets: [one, minority]}

invariants:
  - list-append: {consistency: strong-snapshot-isolation}

variants:
  fixed:
    system: {environment: {SYNC_WAIT: "1"}}
