scenario: cluster rules
description: >
  Each variant tests one rule of the control plane or of Helm, and states the failures that it expects. `run.py` runs
  them in the simulation and on a real cluster.

system:
  kubernetes: chart
  cluster: {nodes: [node-1, node-2]}
  startup_timeout: 45s

clients:
  - {name: load, get: 'http://localhost:30080/', rate: 1/s}

phases:
  - {phase: warm-up, for: 3s}
  - {phase: operation, for: 5s}

variants:
  second-container-resolves-its-pod:
    system: {helm: {set: {member: true}}}
    properties:
      - {finally: the full name, service: member, command: 'grep member-0.member /data/name'}

  new-sandbox-has-a-new-address:
    system: {helm: {set: {member: true, node: node-1}}}
    phases: {operation: {for: 60s, steps: [{power_off: member-0, for: 5s}]}}
    properties:
      - {finally: two addresses, service: member, command: 'sort -u /data/addresses | wc -l', stdout: '2'}

  claim-is-shared-within-a-node:
    system: {helm: {set: {claim: true}}}
    properties:
      - {finally: both files, service: one, command: 'ls /data/one /data/other'}

  rollout-with-pre-stop:
    system: {helm: {set: {preStop: true}}}
    phases:
      operation: {for: 15s, load: 40/s, steps: [rollout_restart: web], expect: {zero_downtime: web}}

  drain-with-pre-stop:
    system: {helm: {set: {preStop: true, budgets.web: 'minAvailable: 1'}}}
    phases:
      operation: {for: 15s, load: 40/s, steps: [drain: web-1], expect: {zero_downtime: web}}

  # Must run after the variants that require zero failed requests. It leaves `SYN_SENT` conntrack entries for 120 s, and
  # a connection that reuses one of their source ports is translated to a deleted pod's address.
  rollout-without-pre-stop:
    phases:
      operation: {for: 15s, load: 40/s, steps: [rollout_restart: web], expect: {zero_downtime: web}}
    expected: {failures: [downtime in "operation"]}

  drain-of-all-replicas:
    system: {helm: {set: {node: node-1}}}
    phases:
      operation: {for: 10s, steps: [drain: web-1], expect: {zero_downtime: web, success: '< 100%'}}

  budget-requires-every-pod:
    system: {helm: {set: {budgets.web: 'minAvailable: 2'}}}
    phases: {operation: {steps: [drain: web-1]}}
    expected: {failures: [drain-completes]}

  budget-selects-a-job:
    system: {helm: {set: {node: node-1, job: true, budgets.web: 'maxUnavailable: 2'}}}
    phases: {operation: {steps: [drain: node-1]}}
    expected: {failures: [drain-completes]}

  budget-selects-an-expired-job:
    system: {helm: {set: {node: node-1, job: true, jobTtl: 20, budgets.web: 'maxUnavailable: 2'}}}
    phases: {operation: {steps: [drain: node-1]}}

  two-budgets:
    system: {helm: {set: {budgets.one: 'minAvailable: 1', budgets.other: 'minAvailable: 1'}}}
    phases: {operation: {steps: [drain: web-1]}}
    expected: {failures: [drain-completes]}

  hook-needs-a-later-service:
    system: {helm: {set: {hook: pre-install, hookNeeds: service}}}
    expected: {failures: [the-system-starts]}

  hook-needs-an-earlier-service:
    system: {helm: {set: {hook: post-install, hookNeeds: service}}}

  hook-needs-a-later-config-map:
    system: {helm: {set: {hook: pre-install, hookNeeds: settings}}}
    expected: {failures: [the-system-starts]}

  hook-needs-an-earlier-hook:
    system: {helm: {set: {hook: pre-install, hookNeeds: schema}}}

  hook-needs-a-later-hook:
    system: {helm: {set: {hook: pre-install, hookNeeds: schema, schemaWeight: 0}}}
    expected: {failures: [the-system-starts]}

  hook-is-deleted-before-its-use:
    system: {helm: {set: {hook: pre-install, hookNeeds: schema, schemaPolicy: hook-succeeded}}}
    expected: {failures: [the-system-starts]}
