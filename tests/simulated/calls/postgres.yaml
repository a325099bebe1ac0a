scenario: postgres
description: Ten transactions are retried. One of them is not idempotent.
system:
  compose: compose-postgres.yaml
  use:
    shop: {run: [python3, shop.py, over_postgres]}
    db: installed
    tests: {run: [sleep, infinity]}
workload: {service: tests, command: python3 suite.py}
