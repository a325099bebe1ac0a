apiVersion: apps/v1
kind: Deployment
metadata: {name: site}
spec:
  replicas: 2
  selector: {matchLabels: {app: site}}
  template:
    metadata: {labels: {app: site}}
    spec:
      containers:
        - name: site
          image: example/site:1
          env: [{name: PORT, value: "5000"}]
          ports: [containerPort: 5000]
          readinessProbe: {httpGet: {path: /, port: 5000}, periodSeconds: 2}
---
apiVersion: v1
kind: Service
metadata: {name: site}
spec: {type: NodePort, selector: {app: site}, ports: [{port: 5000, nodePort: 30500}]}
