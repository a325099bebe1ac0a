scenario: explore
about: >
  Any fault may hit the store and the instances, two at a time. Then everything is mended, and the books must be
  right. With --explore the seed draws the faults.

system:
  compose: docker-compose.yml
  programs: {squall/kvstore: kvstore, squall/splitdim: splitdim}

network: {latency: 2ms, jitter: 500us}

clients:
  - name: transfers
    post: http://localhost:8080/api/transfer
    headers: {content-type: application/json}
    body: '{"sender":"u${a}","receiver":"u${b}","amount":${n}}'
    draw: {a: 1..20, b: 1..20, n: 1..100}
    differ: [a, b]
    every: 100ms
    users: 6
    timeout: 30s
  - {name: accounts, get: 'http://localhost:8080/api/accounts', every: 1s, keep_body: true}
  - {name: clear, get: 'http://localhost:8080/api/clear', every: 1s, keep_body: true}
  - {name: calls1, get: 'http://splitdim1:8080/metrics', every: 1s, value: {metric: splitdim_store_calls_total}}
  - {name: calls2, get: 'http://splitdim2:8080/metrics', every: 1s, value: {metric: splitdim_store_calls_total}}

phases:
  - phase: anything
    for: 20s
    explore:
      services: [kvstore, splitdim*]
      at_once: 2
      last: 200ms..8s

  - phase: quiet
    for: 35s
    load: {transfers: off}

  - phase: all well
    for: 5s
    expect:
      success: 100%

invariants:
  - balances-sum-to-zero
  - acknowledged-exactly-once
  - refused-not-at-all
  - unknown-at-most-once
  - clear-settles
  - answered-within: {client: transfers, deadline: 25s}
  - bounded-retries: {requests: transfers, calls: [calls1, calls2], at_most: 24}

variants:
  kvstore:
    system: {environment: {KVSTORE_MODE: kvstore}}
    may_fail:
      share: 35%
      in: [balances-sum-to-zero, acknowledged-exactly-once, unknown-at-most-once, bounded-retries, success in "all well"]
      because: >
        A transfer is two puts. A fault between them leaves half of it, and a put whose answer is lost is done twice. `clear` then
        answers 500. While the store is away, this mode asks again without a pause.
  resilientkvstore:
    system: {environment: {KVSTORE_MODE: resilientkvstore}}
    may_fail:
      share: 35%
      in: [balances-sum-to-zero, acknowledged-exactly-once, refused-not-at-all, unknown-at-most-once, success in "all well"]
      because: >
        A transfer is two puts. A fault between them leaves half of it, and a put whose answer is lost is done twice. `clear` then
        answers 500. This mode gives up at last, and then calls a transfer refused although its put may be done.
  transactionalkvstore: {}
