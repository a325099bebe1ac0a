scenario: explore
description: >
  Random faults target the store and the instances, up to two at a time. After all faults are healed, the balances must
  be correct. Use --explore to generate the faults from the seed.

system:
  compose: docker-compose.yml
  use: {squall/kvstore: kvstore, squall/splitdim: splitdim, "*": emulator}

network: {latency: 2ms, jitter: 500us}

clients:
  - name: transfers
    post: http://localhost:8080/api/transfer
    no_effect: [400-499, 503]
    headers: {content-type: application/json}
    body: '{"sender":"u${a}","receiver":"u${b}","amount":${n}}'
    generate: {a: 1..20, b: 1..20, n: 1..100}
    distinct: [a, b]
    think_time: 100ms
    users: 6
    timeout: 30s
  - {name: accounts, get: 'http://localhost:8080/api/accounts', think_time: 1s, keep_body: true}
  - {name: clear, get: 'http://localhost:8080/api/clear', think_time: 1s, keep_body: true}
  - {name: calls1, get: 'http://splitdim1:8080/metrics', think_time: 1s, value: {metric: splitdim_store_calls_total}}
  - {name: calls2, get: 'http://splitdim2:8080/metrics', think_time: 1s, value: {metric: splitdim_store_calls_total}}

phases:
  - phase: random faults
    for: 20s
    explore:
      services: [kvstore, splitdim*]
      max_concurrent: 2
      duration: 200ms..8s

  - phase: quiet
    for: 35s
    load: {transfers: off}

  - phase: recovered
    for: 5s
    expect:
      success: 100%

invariants:
  - bank/balances-sum-to-zero
  - bank/acknowledged-exactly-once
  - bank/no-failed-applied
  - bank/indeterminate-at-most-once
  - bank/clear-settles
  - answered-within: {client: transfers, deadline: 25s}
  - bounded-retries: {requests: transfers, calls: [calls1, calls2], at_most: 24}

variants:
  kvstore:
    system: {environment: {KVSTORE_MODE: kvstore}}
    allow_failure:
      rate: 70%
      checks: [bank/balances-sum-to-zero, bank/acknowledged-exactly-once, bank/indeterminate-at-most-once, bounded-retries, success in "recovered"]
      reason: >
        A transfer is two puts. A fault between them leaves it half applied, and a put whose response is lost is applied
        twice. `clear` then returns 500. While the store is down, this mode retries without backoff.
  resilientkvstore:
    system: {environment: {KVSTORE_MODE: resilientkvstore}}
    allow_failure:
      rate: 70%
      checks: [bank/balances-sum-to-zero, bank/acknowledged-exactly-once, bank/no-failed-applied, bank/indeterminate-at-most-once, success in "recovered"]
      reason: >
        A transfer is two puts. A fault between them leaves it half applied, and a put whose response is lost is applied
        twice. `clear` then returns 500. After its last retry, this mode reports a transfer as failed although its put
        may have been applied.
  transactionalkvstore: {}
