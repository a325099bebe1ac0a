apiVersion: v1
kind: Pod
metadata: {name: stub}
spec:
  containers: [{name: stub, image: example/app, readinessProbe: {httpGet: {port: 8443, scheme: HTTPS}}}]
