# Written by: csquall shrink payments.yaml --explore --seed 0 --failure 'bank/balances-sum-to-zero: wrong-total'
# Failed check: bank/balances-sum-to-zero
# Before: 2 steps, 2 phases, 22s, 2 containers, at most 113 requests
# After 120 runs: 2 steps, 2 phases, 17.5s, 2 containers, at most 7 requests
# Replay: csquall run squall/findings/bank-balances-sum-to-zero-777f435c.yaml
# Trace when this was written: 17752a344288e6f6

scenario: payments-shrunk
description: "Shrunk from payments at seed 0: bank/balances-sum-to-zero fails."
seed: 0
expected: {failures: "bank/balances-sum-to-zero: wrong-total"}

finding:
  format: 6
  source: payments.yaml
  signature: "bank/balances-sum-to-zero: wrong-total"
  size: any
  failed: 10
  passed: 61
  measured_with: [--explore]
  digest: f6911d19147bdd94

allow_ineffective_faults: true
system: {compose: ../../compose.yaml}
network: {latency: 40ms}

clients:
  - name: transfers
    post: http://localhost:8080/api/transfer
    body: "{\"sender\":\"p${from}\",\"receiver\":\"p${to}\",\"amount\":${sum}}"
    generate: {from: 1..4, to: 1..4, sum: 1..50}
    distinct: [from, to]
    think_time: 400ms
    no_effect: [400-499, 503]

  - name: accounts
    get: http://localhost:8080/api/accounts
    think_time: 8s
    keep_body: true

phases:
  - phase: payments
    for: 1.5s
    steps:
      - {at: 70ms, for: 100ms, kill: bank}
      - {at: 1.4s, for: 100ms, kill: bank}

  - phase: audit
    for: 16s
    load: {transfers: off}

invariants: [bank/balances-sum-to-zero]
recovery: {quiet: 3s, within: 2m}
