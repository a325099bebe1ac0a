# Compaction cannot be disabled, so the client has no workaround.
# Issues 477 and 546 are related.
scenario: beanstalkd-shrunk
description: A crash during binlog compaction loses the job that is being migrated. See BUG.md.
seed: 1
expected: {failures: [queue]}
system: {compose: compose.yml}
workload: {generate: queue, client: python3 /client.py, service: client, nodes: server, concurrency: 1}
phases:
  - phase: workload
    for: 10s
    steps:
      - {at: 0s, when: {after: remove, path: /data/binlog.*, in: server}, for: 200ms, kill: server}
invariants: [queue: {allow_duplicates: true}]
