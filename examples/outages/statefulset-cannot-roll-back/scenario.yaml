scenario: statefulset-cannot-roll-back
description: >
  A new StatefulSet revision never becomes ready. After a rollback, the broken pod is not replaced.

system:
  kubernetes: store.yaml
  use:
    example.com/store:v1: stub
    example.com/store:broken: {stub: {start: {duration: 1h}}}

clients:
  - {name: users, get: 'http://localhost:30080/', rate: 5/s, timeout: 5s}

phases:
  - phase: settle
    for: 5s
    load: off
  - phase: before
    load: on
    for: 5s
    expect: {success: 100%}
  - phase: a broken version
    for: 20s
    steps: [set_image: {store: 'example.com/store:broken'}]
  - phase: the old version again
    wait: {rollout: store, within: 60s}
    steps: [set_image: {store: 'example.com/store:v1'}]

expected: {failures: [rollout of store in "the old version again"]}

variants:
  fixed:
    description: "With `podManagementPolicy: Parallel`, the broken pod is replaced too."
    system: {kubernetes: store-fixed.yaml}
    expected: {verdict: passed, failures: []}
