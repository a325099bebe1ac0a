scenario: payments
description: A kill between the debit and the credit leaves the balances unequal.
system: {compose: compose.yaml}
network: {latency: 40ms}
clients:
  - name: transfers
    post: http://localhost:8080/api/transfer
    headers: {content-type: application/json}
    body: '{"sender":"p${from}","receiver":"p${to}","amount":${sum}}'
    generate: {from: 1..4, to: 1..4, sum: 1..50}
    distinct: [from, to]
    no_effect: [400-499, 503]
    think_time: 20ms
  - {name: accounts, get: 'http://localhost:8080/api/accounts', think_time: 2s, keep_body: true}
recovery: {quiet: 3s}
phases:
  - {phase: payments, for: 2s, explore: {faults: [kill], services: [bank], duration: 200ms..500ms}}
  - {phase: audit, for: 20s, load: {transfers: off}}
invariants: [bank/balances-sum-to-zero]
