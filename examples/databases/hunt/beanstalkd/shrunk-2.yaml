scenario: beanstalkd-shrunk-2
description: A crash between the writes of a job's header and its body leaves a job whose body is zeros. See BUG-2.md.
seed: 1
expected: {failures: [queue]}
system:
  compose: compose.yml
  override: {services: {client: {environment: {WORKAROUNDS: "off"}}}}
workload: {generate: queue, client: python3 /client.py, service: client, nodes: server, concurrency: 1}
phases:
  - phase: workload
    for: 3s
    steps:
      - {at: 0s, when: {before: write, path: /data/binlog.1, nth: 4, in: server}, for: 200ms, kill: server}
invariants: [queue: {allow_duplicates: true}]
