scenario: sqlite-wal-reset
description: A database in WAL mode retains every committed row while connections write and checkpoint concurrently.

system: {compose: docker-compose.yml}

workload:
  generate: set
  client: python3 /clients/sqlite.py
  service: client
  concurrency: 4
  rate: 200/s
  maintenance: [checkpoint, vacuum]

phases:
  - phase: faults
    for: 5s
    explore: {model: [crash, power_loss, disk_errors]}

variants:
  fixed:
    system: {environment: {VERSION: 3.53.4}}
