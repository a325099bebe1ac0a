scenario: liveness-kills-under-load
description: >
  For 20 s the load exceeds the capacity of two pods. Liveness probes queue behind the requests and time out, so the
  kubelet restarts the pods repeatedly.

system: {kubernetes: api.yaml, use: {example.com/api: stub}}

# CPU cost, chosen so that 50 requests per second overload a pod.
cpu: {poll: 5ms}

clients:
  - {name: users, get: 'http://localhost:30080/', rate: 20/s, timeout: 10s}

phases:
  - phase: settle
    for: 5s
    load: off
  - phase: before
    for: 5s
    load: on
    expect: {success: 100%}
  - phase: too many requests
    for: 20s
    load: 100/s
  - phase: the queues drain
    for: 5s
    load: on
  - phase: normal load again
    for: 25s
    expect: {success: '>= 99%'}

exits: {'api*': never}

expected: {failures: [success in "normal load again", no-unexpected-exit]}

variants:
  fixed:
    description: The liveness probe tolerates more delay than the readiness probe.
    system: {kubernetes: api-fixed.yaml}
    expected: {verdict: passed, failures: []}
