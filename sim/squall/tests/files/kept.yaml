scenario: a failure that is known
seed: 7
expected: {failures: [success in "killed"]}
system: {compose: docker-compose.yml}
clients:
  - {name: load, get: "http://localhost:8080/", rate: 20/s, timeout: 1s}
phases:
  - phase: killed
    for: 5s
    steps: [{kill: shop, for: 2s}]
    expect: {success: 100%}
variants:
  fixed: {expected: {failures: []}, phases: {killed: {steps: []}}}
