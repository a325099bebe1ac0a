apiVersion: v1
kind: Pod
metadata: {name: plain}
spec:
  containers: [{name: plain, image: nginx, readinessProbe: {httpGet: {port: 80, scheme: HTTPS}}}]
