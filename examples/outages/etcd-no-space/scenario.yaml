scenario: etcd-no-space
description: >
  One small key is written repeatedly. etcd keeps every revision until it reaches its quota, and then rejects all
  writes.

system:
  compose: docker-compose.yml
  use: {etcd: installed}

clients:
  - name: writers
    post: http://localhost:2379/v3/kv/put
    body: '{"key":"c3RhdHVz","value":"${text}${text}${text}${text}${text}${text}${text}${text}"}'
    generate: {text: [AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA]}
    rate: 5/s

phases:
  - {phase: startup, for: 3s, load: off}
  - {phase: writing, for: 2m, load: on}

invariants:
  - no-failed-request
expected: {failures: [no-failed-request]}

variants:
  fixed:
    description: etcd compacts revisions older than 20 s.
    system: {environment: {KEEP: 20s}}
    expected: {verdict: passed, failures: []}
