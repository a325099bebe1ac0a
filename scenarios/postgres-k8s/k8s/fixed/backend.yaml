# The fix: database errors return 503, readiness requires a reachable database,
# and a terminating pod keeps serving until it receives no more traffic.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: backend
  namespace: highload-dns
spec:
  replicas: 2
  # Finish a rollout only after nginx has discovered the new pod: CoreDNS caches
  # a negative response for up to 5 s, and nginx re-resolves every second.
  minReadySeconds: 8
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      app: backend
  template:
    metadata:
      labels:
        app: backend
    spec:
      # Covers the shutdown delay (10 s) and in-flight requests.
      terminationGracePeriodSeconds: 30
      containers:
        - name: backend
          image: k3d-registry.localhost:5000/backend:latest
          env:
            - name: LISTEN
              value: "0.0.0.0:8000"
            - name: HEALTH_FORMAT
              value: json
            - name: DB_HOST
              value: haproxy
            - name: DB_PORT
              value: "5432"
            - name: DB_WRITE_HOST
              value: postgres-primary
            - name: DB_USER
              valueFrom:
                secretKeyRef:
                  name: postgres-credentials
                  key: user
            - name: DB_PASSWORD
              valueFrom:
                secretKeyRef:
                  name: postgres-credentials
                  key: password
            - name: DB_NAME
              value: appdb
            - name: DB_CONNECT_TIMEOUT_MS
              value: "2000"
            - name: DB_QUERY_TIMEOUT_MS
              value: "3000"
            - name: READY_TIMEOUT_MS
              value: "800"
            # nginx sees the removal through DNS: the endpoint update, 5 s of CoreDNS cache, 1 s of its own cache.
            - name: SHUTDOWN_DELAY_MS
              value: "10000"
          ports:
            - name: http
              containerPort: 8000
          readinessProbe:
            httpGet:
              path: /ready
              port: http
            periodSeconds: 1
            timeoutSeconds: 1
            failureThreshold: 2
          livenessProbe:
            httpGet:
              path: /health
              port: http
            initialDelaySeconds: 10
            periodSeconds: 10
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: backend
  namespace: highload-dns
spec:
  minAvailable: 1
  selector:
    matchLabels:
      app: backend
