apiVersion: apps/v1
kind: Deployment
metadata: {name: shared}
spec:
  selector: {matchLabels: {app: shared}}
  template:
    metadata: {labels: {app: shared}}
    spec:
      shareProcessNamespace: true
      containers: [{name: shared, image: busybox, command: [sleep, '3600']}]
