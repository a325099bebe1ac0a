# Headless: the name resolves to every replica, and HAProxy creates a server for each address.
apiVersion: v1
kind: Service
metadata:
  name: postgres-replicas
  namespace: highload-dns
spec:
  clusterIP: None
  selector:
    app: postgres
    role: replica
  ports:
    - name: postgres
      port: 5432
      targetPort: 5432
