scenario: outage
description: Requests fail while the primary is down, because the upstream omits the backup.
system: {compose: compose.yaml}
clients: [{name: browser, get: 'http://localhost:8000/', rate: 2/s}]
recovery: {quiet: 3s}
phases:
  - {phase: before, for: 500ms}
  - {phase: outage, for: 3s, explore: {faults: [kill], services: [primary], duration: 1s..2s}}
  - {phase: after, for: 1s}
invariants: [no-failed-request]
