scenario: rolling-update-refused
description: >
  A Deployment with two ready pods is restarted under load. Each old pod exits before it is removed from the Service's
  routing rules, so some connections are refused.

system: {kubernetes: web.yaml, use: {"*": emulator}}

clients:
  - {name: users, get: 'http://localhost:30080/', rate: 50/s, timeout: 5s}

phases:
  - phase: settle
    for: 5s
    load: off
  - phase: before
    load: on
    for: 5s
    expect: {success: 100%}
  - phase: the rolling update
    for: 20s
    steps: [{at: 1s, rollout_restart: web}]
    expect: {success: 100%}

expected: {failures: [success in "the rolling update"]}

variants:
  fixed:
    description: Each pod waits 5 s before it stops (`preStop`).
    system: {kubernetes: web-fixed.yaml}
    expected: {verdict: passed, failures: []}
