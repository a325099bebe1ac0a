scenario: http
description: Ten operations are retried over HTTP. One of them has no idempotency key.
system:
  compose: compose.yaml
  use:
    shop: {run: [python3, shop.py, over_http]}
    payments: {run: [python3, payments.py]}
    tests: {run: [sleep, infinity]}
workload: {service: tests, command: python3 suite.py}
