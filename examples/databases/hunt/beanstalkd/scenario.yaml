scenario: beanstalkd
description: >-
  Jobs are recovered from the binlog. With -f 0, every write is synced, so a power loss loses none.
  https://github.com/beanstalkd/beanstalkd/blob/master/doc/beanstalkd.ronn
system: {compose: compose.yml}
workload: {generate: queue, client: python3 /client.py, service: client, nodes: server, concurrency: 2}
explore: {model: [crash, power_loss]}
invariants: [queue: {allow_duplicates: true}]
