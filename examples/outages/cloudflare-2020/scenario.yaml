scenario: cloudflare-2020
description: >
  A faulty switch drops 40% of one etcd member's packets. That member misses heartbeats and repeatedly starts elections.
  Each election blocks writes for seconds, although the other two members are healthy.

system: {compose: docker-compose.yml, use: {"*": emulator}}

roles:
  leader: {among: 'etcd*', last_logged: became leader at term}
  follower: {among: 'etcd*', not: leader}

clients:
  - name: writes
    post: http://etcd3:2379/v3/kv/put
    body: '{"key":"YQ==","value":"Yg=="}'
    rate: 10/s
    timeout: 5s

phases:
  - phase: settle
    for: 5s
    load: off
  - phase: before
    for: 5s
    load: on
    expect: {success: 100%}
  - phase: partial switch failure
    for: 30s
    steps: [{loss: {percent: 40%, target: follower}, for: 30s}]
    expect: {max_latency: < 1s}

expected: {failures: [max latency in "partial switch failure"]}

variants:
  fixed:
    description: With `--pre-vote`, a member starts an election only if it could win.
    system: {environment: {PRE_VOTE: "true"}}
    expected: {verdict: passed, failures: []}
