scenario: queue
system: {compose: compose.yaml, use: {'*': installed}}
experiments: default
workload: {service: tests, command: sh /client.sh submit}
properties:
  - eventually: every accepted job is finished
    service: tests
    command: sh /client.sh verify
variants: {fixed: {system: {environment: {TAKE_WITH: BLMOVE}}}}
