# A cluster IP that balances across all backends.
apiVersion: v1
kind: Service
metadata:
  name: backend
  namespace: highload-dns
spec:
  selector:
    app: backend
  ports:
    - name: http
      port: 8000
      targetPort: 8000
---
# Headless Service for nginx, so that its log and X-Upstream-Addr identify the backend pod.
apiVersion: v1
kind: Service
metadata:
  name: backend-headless
  namespace: highload-dns
spec:
  clusterIP: None
  selector:
    app: backend
  ports:
    - name: http
      port: 8000
      targetPort: 8000
