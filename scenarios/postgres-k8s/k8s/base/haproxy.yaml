apiVersion: apps/v1
kind: Deployment
metadata:
  name: haproxy
  namespace: highload-dns
spec:
  replicas: 1
  selector:
    matchLabels:
      app: haproxy
  template:
    metadata:
      labels:
        app: haproxy
    spec:
      containers:
        - name: haproxy
          image: k3d-registry.localhost:5000/haproxy:latest
          ports:
            - name: postgres
              containerPort: 5432
            - name: stats
              containerPort: 8404
          # Do not probe port 5432: HAProxy would log each probe as a session.
          readinessProbe:
            httpGet:
              path: /stats
              port: stats
            periodSeconds: 2
          volumeMounts:
            - name: config
              mountPath: /usr/local/etc/haproxy
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: haproxy-config
---
apiVersion: v1
kind: Service
metadata:
  name: haproxy
  namespace: highload-dns
spec:
  selector:
    app: haproxy
  ports:
    - name: postgres
      port: 5432
      targetPort: postgres
    - name: stats
      port: 8404
      targetPort: stats
