# A replica receives connections once it is ready, and keeps serving for 10 s after its removal from DNS.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: postgres-replicas
  namespace: highload-dns
spec:
  replicas: 2
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      app: postgres
      role: replica
  template:
    metadata:
      labels:
        app: postgres
        role: replica
    spec:
      # Covers the shutdown delay (10 s) and in-flight requests.
      terminationGracePeriodSeconds: 30
      containers:
        - name: postgres
          image: k3d-registry.localhost:5000/postgres-replica:latest
          args:
            - "-c"
            - "hot_standby=on"
            - "-c"
            - "hba_file=/etc/postgresql/pg_hba.conf"
          env:
            - name: PRIMARY_HOST
              value: postgres-primary
            - name: PRIMARY_PORT
              value: "5432"
            - name: REPLICATION_USER
              valueFrom:
                secretKeyRef:
                  name: postgres-credentials
                  key: replication-user
            - name: REPLICATION_PASSWORD
              valueFrom:
                secretKeyRef:
                  name: postgres-credentials
                  key: replication-password
            - name: PGDATA
              value: /var/lib/postgresql/data/pgdata
          ports:
            - name: postgres
              containerPort: 5432
          readinessProbe:
            exec:
              command: ["pg_isready", "-h", "127.0.0.1", "-p", "5432"]
            periodSeconds: 1
            failureThreshold: 2
          lifecycle:
            preStop:
              exec:
                # HAProxy sees the removal through DNS: the endpoint update, 5 s of CoreDNS cache, 1 s of its own cache.
                command: ["sleep", "10"]
          volumeMounts:
            - name: data
              mountPath: /var/lib/postgresql/data
            - name: hba
              mountPath: /etc/postgresql
              readOnly: true
      volumes:
        - name: data
          emptyDir: {}
        - name: hba
          configMap:
            name: postgres-hba
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: postgres-replicas
  namespace: highload-dns
spec:
  minAvailable: 1
  selector:
    matchLabels:
      app: postgres
      role: replica
