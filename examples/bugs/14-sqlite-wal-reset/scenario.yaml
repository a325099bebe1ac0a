scenario: sqlite-wal-reset
description: A database in WAL mode retains every committed row while connections write and checkpoint concurrently.

system:
  compose: docker-compose.yml
  use: {client: real}

workload: {service: client, command: python3 /workloads/sqlite.py 6}

phases:
  - {phase: setup, for: 1s}
  - phase: faults
    for: 5s
    explore:
      faults: [stress, disk]
      services: [client]
      max_concurrent: 2
      duration: 100ms..5s

invariants:
  - set: {lag: 0s}

variants:
  fixed:
    system: {environment: {VERSION: 3.53.4}}
