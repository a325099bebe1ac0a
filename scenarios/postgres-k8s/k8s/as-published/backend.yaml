# The backend of the original exercise: it returns 200 with an error text
# when the database fails, and is ready whenever its process responds.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: backend
  namespace: highload-dns
spec:
  replicas: 2
  selector:
    matchLabels:
      app: backend
  template:
    metadata:
      labels:
        app: backend
    spec:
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
            - name: DB_ERROR_STATUS
              value: "200"
          ports:
            - name: http
              containerPort: 8000
          readinessProbe:
            httpGet:
              path: /health
              port: http
            initialDelaySeconds: 3
            periodSeconds: 5
          livenessProbe:
            httpGet:
              path: /health
              port: http
            initialDelaySeconds: 10
            periodSeconds: 10
