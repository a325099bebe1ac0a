scenario: redeploy
description: Recreates a Python and a JVM service under load. `fit.py redeploy` compares the failed requests with Docker's.

system:
  compose: docker-compose.yml

clients:
  - {name: to-python, get: "http://localhost:18081/", rate: 20/s, timeout: 1s}
  - {name: to-jvm, get: "http://localhost:18082/", rate: 20/s, timeout: 1s}

phases:
  - {phase: start, for: 6s}
  - {phase: python, for: 8s, steps: [{at: 1s, recreate: python}]}
  - {phase: jvm, for: 10s, steps: [{at: 1s, recreate: jvm}]}
