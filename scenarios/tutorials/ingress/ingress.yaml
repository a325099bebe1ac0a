scenario: ingress
description: >
  A pod behind an Ingress is deleted under load. No request fails, because the ingress controller retries on the next
  pod.

system:
  kubernetes: web.k8s.yaml
  use: {example.com/hello/web: users-api, "*": emulator}
  forward: {80: svc/ingress-nginx-controller:80}

clients:
  - name: load
    get: http://localhost/health
    headers: {host: hello.example.com}
    rate: 10/s
    timeout: 10s
    backend: $.pod

phases:
  - phase: settle
    for: 15s
    load: off

  - phase: baseline
    for: 10s
    load: on
    expect:
      success: 100%
      distinct_backends: 2

  - phase: a pod is deleted
    for: 20s
    steps:
      - delete_pod: web-1
    expect:
      success: 100%
      distinct_backends: '>= 2'

invariants:
  - every-request-answered
  - no-failed-request
