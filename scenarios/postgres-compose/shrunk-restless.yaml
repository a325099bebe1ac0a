# Adapted by hand from the output of `squall shrink
# scenarios/postgres-compose/explore-restless.yaml --explore`, so that it fails with every seed.

scenario: shrunk-restless
description: >
  backend2 loses power for under a second. One request fails over to backend1, and nginx skips backend2 for 10 s
  (fail_timeout), although it has recovered. Two seconds later backend1 is killed, so nginx has no live upstream and
  returns 502.

expected: {verdict: failed}

system:
  compose: docker-compose.yml
  use: {squall/users-api: users-api, "*": emulator}

clients:
  - name: load
    get: http://localhost:8080/data
    rate: 2/s

phases:
  - phase: one at a time
    for: 3.3s
    steps:
      - {power_off: backend2, for: 900ms}
      - {at: 2.8s, kill: backend1}
    expect:
      success: ">= 95%"
