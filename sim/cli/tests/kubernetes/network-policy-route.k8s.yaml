apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: web}
spec:
  parentRefs: [{name: shared, namespace: gateways}]
  rules: [{backendRefs: [{name: web, port: 81}]}]
