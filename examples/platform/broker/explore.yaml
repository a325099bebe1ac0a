scenario: anything may break
description: Random faults are generated from the seed. No confirmed message may be lost.

system:
  compose: docker-compose.yml
  use: {rabbitmq: installed, letters: installed}

clients:
  - {name: senders, post: http://localhost:8080/, rate: 5/s, timeout: 3s, operation: {f: add, value: 1}}
  - {name: owner, get: http://localhost:8080/, rate: 2/s, timeout: 3s, operation: {f: read, value: $.letters}}

invariants:
  - counter: {max_lag: 0s}

variants:
  persistent:
    description: RabbitMQ writes each message to disk before confirming it.
    system: {environment: {PERSISTENT: "yes"}}
