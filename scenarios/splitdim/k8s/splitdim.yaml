# The application. The 10-minute grace period is an upper bound: it exits once in-flight requests complete.
apiVersion: v1
kind: Service
metadata:
  name: splitdim
  labels: {app: splitdim}
spec:
  type: LoadBalancer
  selector: {app: splitdim}
  ports:
    - name: http
      port: 80
      targetPort: 8080
      nodePort: 30080
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: splitdim
  labels: {app: splitdim}
spec:
  replicas: 2
  selector:
    matchLabels: {app: splitdim}
  template:
    metadata:
      labels: {app: splitdim}
    spec:
      terminationGracePeriodSeconds: 600
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
      containers:
        - name: splitdim
          image: localhost/splitdim:latest
          imagePullPolicy: IfNotPresent
          env:
            - name: KVSTORE_MODE
              valueFrom:
                configMapKeyRef: {name: splitdim-config, key: kvstoreMode}
            - name: KVSTORE_ADDR
              valueFrom:
                configMapKeyRef: {name: splitdim-config, key: kvstoreAddr}
          ports:
            - containerPort: 8080
          livenessProbe:
            httpGet: {path: /healthz, port: 8080}
            initialDelaySeconds: 3
            periodSeconds: 2
          readinessProbe:
            httpGet: {path: /healthz, port: 8080}
            periodSeconds: 1
          # Keep serving until every node has removed this pod from the Service.
          lifecycle:
            preStop:
              exec: {command: [sleep, "2"]}
          resources:
            requests: {cpu: 100m}
            limits: {cpu: 100m}
