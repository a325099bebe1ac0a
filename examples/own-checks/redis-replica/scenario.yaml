scenario: redis-replica
system: {compose: compose.yaml, use: {'*': installed}}
experiments: default
workload: {service: tests, command: sh /check.sh write}
properties:
  - eventually: both servers have every replicated write
    service: tests
    command: sh /check.sh verify
variants: {fixed: {system: {environment: {APPENDONLY: 'yes'}}}}
