scenario: guestbook
description: >
  A guestbook frontend pod and a store follower are deleted under load, and no request fails. The store has one leader
  and two followers.

system:
  kubernetes: [store.k8s.yaml, frontend.k8s.yaml]
  use:
    example.com/guestbook/frontend: users-api
    example.com/guestbook/store-*: postgres

clients:
  - name: readers
    get: http://localhost:30080/users
    rate: 20/s
    timeout: 30s
    backend: $.pod
    value: $.users
  - name: writers
    post: http://localhost:30080/users
    body: hello
    think_time: 1s
    timeout: 30s
    backend: $.pod

phases:
  - phase: settle
    for: 10s
    load: off

  - phase: baseline
    for: 10s
    load: on
    expect:
      success: 100%

  - phase: a frontend is deleted
    for: 15s
    steps:
      - delete_pod: frontend-1
    expect:
      success: 100%

  - phase: a follower is deleted
    for: 15s
    steps:
      - delete_pod: store-follower-1
    expect:
      success: 100%

invariants:
  - every-request-answered
  - no-failed-request
