# Written by: csquall run compose.yaml --request example.curl --experiment 'redeploy notes' --seed 1
# Failed check: set: lost

scenario: notes
description: "Writes with POST /api/put, reads with GET /api/list.\n\nGET http://localhost:8081/healthz reaches notes.\nGET http://localhost:8081/api/list reaches notes.\nPOST /api/put adds items, and their `key` is read back with GET /api/list.\nThe writes were derived from the examples; to change that, edit the scenario that `squall init --expand` writes.\nNot checked: that POST /api/put is atomic and isolated: it changes an item that no earlier example creates; add the request that creates it."
seed: 1

finding:
  format: 6
  source: compose.yaml
  signature: "set: lost"
  size: any
  failed: 1
  passed: 0
  measured_with: [--request example.curl]
  digest: 21338030293d31ab

allow_ineffective_faults: true
system: {compose: ../../compose.yaml}

clients:
  - name: load
    get: http://localhost:8081/healthz
    rate: 1/s
    timeout: 10s

  - name: load-2
    get: http://localhost:8081/api/list
    rate: 1/s
    timeout: 10s

  - name: write-api-put
    post: http://localhost:8081/api/put
    headers: {content-type: application/json}
    json: {key: "squall${id}", value: "squallb${id}", version: 0}
    expect: {status: 200}
    operation: {f: add, value: "squall${id}"}
    think_time: 500ms
    timeout: 10s
    retries: 1
    strict: false
    no_effect: 429
    ignore_status: 400-499

  - name: concurrent-api-put
    post: http://localhost:8081/api/put
    headers: {content-type: application/json}
    json: {key: "squall${id}", value: "squallb${id}", version: 0}
    expect: {status: 200}
    operation: {f: add, value: "squall${id}"}
    think_time: 1ms
    users: 4
    timeout: 10s
    retries: 1
    strict: false
    no_effect: 429
    ignore_status: 400-499
    idle: true
    share_login: true

  - name: read-api-put
    flow:
      - post:
          url: http://localhost:8081/api/put
          headers: {content-type: application/json}
          json: {key: "squall${id}", value: "squallb${id}", version: 0}
          expect: {status: 200}
          operation: {f: add, value: "squall${id}"}

      - think: 1s

      - get:
          url: http://localhost:8081/api/list
          operation: {f: read, value: "$[*].key"}
    think_time: 1s
    timeout: 10s
    strict: false
    no_effect: 429
    ignore_status: 400-499
    idle: true

phases:
  - {phase: warm-up, for: 3s}

  - experiment: redeploy notes
    for: 1.2s
    steps:
      - at: 660ms
        load: {write-api-put: 1ms}
      - {at: 700ms, recreate: notes}
      - at: 700ms
        load: {write-api-put: on}

invariants:
  - set:
      of: [write-api-put, read-api-put, concurrent-api-put]
      lag: 10s
      allow_preexisting: true
      allow_retry_duplicates: true
      allow_truncated_reads: true
