scenario: azure-leap-day
description: On 29 February no VM can start, because its certificate would expire on 29 February of the next year.

system:
  compose: docker-compose.yml
  use: {agent: installed}

clients:
  - {name: machines, post: http://localhost:8080/certificates, rate: 2/s}

phases:
  - phase: 28 February
    for: 5s
    steps:
      - {clock: {offset: -7392h, target: agent}, for: 5s}  # a run starts on 1 January 2025
  - phase: 29 February
    for: 5s
    steps:
      - {clock: {offset: -7368h, target: agent}, for: 5s}
  - phase: 1 March
    for: 5s
    steps:
      - {clock: {offset: -7344h, target: agent}, for: 5s}

invariants:
  - no-failed-request
expected: {failures: [no-failed-request]}

variants:
  fixed:
    description: The certificate is valid for 365 days.
    system: {environment: {YEAR: days}}
    expected: {verdict: passed, failures: []}
