scenario: every fault of a cluster
description: >
  Injects every fault that Kubernetes supports and checks its effect:
  `squall run tests/real/kubernetes.yaml --on kubernetes --context squall`.
  The nodes are `node-1` and `node-2`, and the control plane is on neither of them. If the nodes are remote or you are
  not root, Squall injects faults from helper pods: use the variant `remote`, which omits faults that need local access.

system:
  kubernetes: [../../scenarios/splitdim/k8s]
  use: {localhost/kvstore: kvstore, localhost/splitdim: splitdim}
  cluster: {nodes: [node-1, node-2]}

clients:
  - {name: load, get: 'http://localhost:30080/api/accounts', rate: 20/s, timeout: 3s}

phases:
  - {phase: baseline, for: 4s, expect: {success: 100%}}

  - phase: pod kill and container kill
    for: 12s
    steps:
      - chaos:
          apiVersion: chaos-mesh.org/v1alpha1
          kind: PodChaos
          metadata: {name: kill}
          spec: {action: pod-kill, mode: one, selector: {labelSelectors: {app: splitdim}}}
      - at: 6s
        chaos:
          apiVersion: chaos-mesh.org/v1alpha1
          kind: PodChaos
          metadata: {name: kill-container}
          spec: {action: container-kill, mode: one, containerNames: [splitdim], selector: {labelSelectors: {app: splitdim}}}
    expect:
      success: 85%..99%

  - phase: store partitioned
    for: 8s
    steps:
      - at: 2s
        chaos:
          apiVersion: chaos-mesh.org/v1alpha1
          kind: NetworkChaos
          metadata: {name: cut}
          spec:
            action: partition
            mode: all
            selector: {labelSelectors: {app: splitdim}}
            direction: both
            target: {mode: all, selector: {labelSelectors: {app: kvstore}}}
            duration: 3s
    expect:
      max_latency: "> 2s"

  - phase: store HTTP errors, then DNS errors
    for: 12s
    steps:
      - {http: {port: 8081, path: '/api/*', respond: 503, target: kvstore}, for: 3s}
      # The HTTP fault affects only new connections, so reset the open ones.
      - {at: 500ms, reset: {between: splitdim, and: kvstore}}
      - {at: 6s, dns: {respond: error, names: ['*'], target: splitdim}, for: 3s}
      - {at: 6500ms, reset: {between: splitdim, and: kvstore}}
    expect:
      success: "< 90%"

  - phase: store paused, then under CPU stress
    for: 8s
    steps:
      - {at: 1s, pause: kvstore, for: 2s}
      - {at: 4s, stress: {cpu: 2, target: kvstore}, for: 3s}
    expect:
      max_latency: "> 1s"

  - phase: client partition, then latency
    for: 10s
    steps:
      - {at: 1s, partition: {between: load, and: splitdim}, for: 2s}
      - {at: 5s, latency: {delay: 300ms, between: load, and: splitdim}, for: 3s}
      - {at: 7s, reset: {between: load, and: splitdim}}
    expect:
      success: "< 100%"
      max_latency: "> 1s"

  - phase: node power loss
    for: 60s
    steps:
      - {at: 1s, power_off: node-2, for: 50s}
    expect:
      success: "< 90%"

  - phase: node recovered
    for: 30s
    expect:
      # For two minutes, each node remembers the destination of an unanswered connection and reuses it for the same
      # source port.
      success: "> 70%"

variants:
  remote:
    phases:
      store HTTP errors, then DNS errors: {for: 1s, steps: [], expect: {success: 100%}}
      node power loss: {for: 1s, steps: [], expect: {success: 100%}}
      node recovered: {for: 5s}
