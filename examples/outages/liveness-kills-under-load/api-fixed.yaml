apiVersion: apps/v1
kind: Deployment
metadata: {name: api}
spec:
  replicas: 2
  selector: {matchLabels: {app: api}}
  template:
    metadata: {labels: {app: api}}
    spec:
      containers:
        - name: api
          image: example.com/api
          ports: [{containerPort: 8080}]
          resources: {limits: {cpu: 500m}}
          readinessProbe: {httpGet: {path: /health, port: 8080}, periodSeconds: 2}
          livenessProbe: {httpGet: {path: /health, port: 8080}, timeoutSeconds: 10, failureThreshold: 12}
---
apiVersion: v1
kind: Service
metadata: {name: api}
spec:
  type: NodePort
  selector: {app: api}
  ports: [{port: 8080, nodePort: 30080}]
