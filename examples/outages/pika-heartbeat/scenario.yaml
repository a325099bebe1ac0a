scenario: pika-heartbeat
description: >
  Converting a video takes over three minutes, during which the worker sends no heartbeats. RabbitMQ closes the
  connection and redelivers the message, indefinitely.

system:
  compose: docker-compose.yml
  use: {rabbitmq: installed, api: installed, worker: installed}

clients:
  - {name: uploads, post: http://localhost:8080/videos, think_time: 1s, operation: {f: add, value: 1}}
  - {name: owner, get: http://localhost:8080/ready, think_time: 10s, operation: {f: read, value: $.ready}}

phases:
  - phase: one video
    requests: 1
  - phase: later
    for: 8m
    load: {uploads: off}

invariants:
  - counter
expected: {failures: [counter, no-unexpected-exit]}

variants:
  fixed:
    description: The worker converts in a separate thread and keeps sending heartbeats.
    system: {environment: {ANSWER_HEARTBEATS: "yes"}}
    expected: {verdict: passed, failures: []}
