# Kills one of the two backends, chosen by the seed, every 8 s.
apiVersion: chaos-mesh.org/v1alpha1
kind: Schedule
metadata:
  name: backends
spec:
  schedule: '@every 8s'
  type: PodChaos
  concurrencyPolicy: Forbid
  podChaos:
    action: pod-kill
    mode: one
    selector:
      expressionSelectors:
        - {key: app, operator: In, values: [backend1, backend2]}
