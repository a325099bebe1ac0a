scenario: lease
system:
  kubernetes: [lease.k8s.yaml]
  use: {app: {run: [python3, -Su, lease.py]}, no-token: installed}
phases:
  - phase: elect
    for: 3s
    steps:
      - exec: {name: watch, target: app-1, command: [python3, -S, lease.py, '/api/v1/namespaces/default/pods?watch=1&timeoutSeconds=1']}
      - exec: {name: no permission, target: app-1, command: [python3, -S, lease.py, /api/v1/namespaces/default/pods]}
      - exec: {name: no token, target: no-token, command: 'test ! -e /var/run/secrets/kubernetes.io/serviceaccount/token'}
  - {phase: isolate, for: 10s, steps: [{isolate: app-0, for: 7s}]}
  - {phase: partition, for: 10s, steps: [{partition: {between: app-1, and: kube-apiserver}, for: 7s}]}
properties: [{reachable: a pod leads, log: is leading, service: app}]
variants:
  unsupported:
    phases: [{phase: elect, for: 2s, steps: [exec: {target: app-1, command: [python3, -S, lease.py, /apis/apps/v1/deployments]}]}]
  official-client:
    system: {use: {app: {run: [python3, -u, lease-client.py]}}}
