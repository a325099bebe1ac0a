scenario: nginx-posts-twice
description: >
  An order takes longer than nginx's read timeout. nginx retries the POST on the next server, and both servers process
  it.

system: {compose: docker-compose.yml, use: {example/shop: stub, "*": emulator}}

clients:
  - {name: writes, post: 'http://localhost:8080/orders', rate: 2/s, timeout: 10s, operation: {f: add, value: 1}}
  - {name: reads, get: 'http://localhost:8080/orders', rate: 1/s, timeout: 10s, operation: {f: read, value: $.users}}

phases:
  - phase: settle
    for: 5s
    load: off
  - phase: before
    for: 10s
    load: on
    expect: {success: 100%}
  - phase: the database is slow
    for: 10s
    steps: [{disk: {slow: 1500ms, operations: [sync], target: db}, for: 10s}]
  - phase: recovered
    for: 15s

invariants: [counter]

expected: {failures: [counter]}

variants:
  fixed:
    description: nginx retries a POST only if it was never sent, which is the default.
    system: {environment: {CONF: once}}
    expected: {verdict: passed, failures: []}
