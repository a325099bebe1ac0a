# No readiness probe: a replica receives connections while its base backup is still running.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: postgres-replicas
  namespace: highload-dns
spec:
  replicas: 2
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
