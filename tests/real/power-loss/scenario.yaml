scenario: power-loss
description: Real PostgreSQL and etcd lose power twice during writes. Both recover, and no acknowledged write is lost.

system:
  compose: docker-compose.yml
  start: warm
  use: {tests: installed, db: installed, etcd: installed}
  preemptions: []

workload: {service: tests, command: python3 /workload.py}

phases:
  - phase: power loss
    for: 50s
    steps:
      - {at: 39s, power_off: db, for: 500ms}
      - {at: 39s, power_off: etcd, for: 500ms}
      - {at: 44s, power_off: db, for: 500ms}
      - {at: 44s, power_off: etcd, for: 500ms}

invariants:
  - set: {lag: 0s}

variants:
  open-datasync:
    description: PostgreSQL writes its WAL with `O_DSYNC` and never syncs it.
    system: {environment: {WAL_SYNC_METHOD: open_datasync}}
  no-fsync:
    description: With `fsync=off`, PostgreSQL loses recent commits.
    system: {environment: {FSYNC: "off"}}
    # A second power loss can leave the new `postmaster.pid` empty. PostgreSQL then does not start, and cannot be read.
    phases:
      power loss:
        steps: [{at: 39s, power_off: db, for: 500ms}]
    expected: {failures: [set]}
