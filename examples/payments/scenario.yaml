scenario: payments
description: A pytest suite places orders. With `--explore`, it finds one that is charged twice.
system:
  compose: docker-compose.yml
  real: [shop, payments, tests]
workload: {service: tests, command: python3 -m pytest -q --tb=line}
