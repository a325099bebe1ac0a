scenario: snap-db-shrunk-2
description: A crash during a transaction deletes the committed values of the keys that it wrote. See BUG-2.md.
seed: 1
expected: {failures: [bank]}
system: {compose: compose.yml}
workload: {generate: bank, client: node /client.mjs, service: store}
phases:
  - phase: workload
    for: 2s
    steps:
      - {at: 0s, when: {before: write, path: /data/db/LOG, nth: 11, in: store}, for: 200ms, kill: store}
