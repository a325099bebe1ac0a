scenario: grpc
system: {compose: compose.yaml, use: {'*': installed}}
experiments: default
workload: {service: tests, command: /usr/bin/python3 client.py place}
properties:
  - finally: no acknowledged order is lost
    service: tests
    command: /usr/bin/python3 client.py verify
variants: {fixed: {system: {environment: {BATCH_SIZE: '1'}}}}
