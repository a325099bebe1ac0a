scenario: antietcd
description: >-
  With stale reads disabled, transactions are strictly serializable. By default, a node syncs its data file after each change.
  Membership is static, and there is no leadership transfer. https://www.npmjs.com/package/antietcd
system: {compose: compose.yml, preemptions: []}
workload: {generate: linearizable, client: python3 /client.py, service: client, nodes: 'node*', concurrency: 3, rate: 10/s}
explore: {model: [crash, network]}
variants:
  set: {workload: {generate: set}}
  power-loss: {workload: {generate: set}, explore: {model: [crash, network, power_loss]}} # Finds the bug of BUG-2.md with --explore --seed 21038.
  range-reads: {system: {override: {services: {client: {environment: {READS: range}}}}}} # Finds the bug of BUG.md.
