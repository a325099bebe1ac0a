# Three API pods, and an nginx in place of the ingress.
apiVersion: v1
kind: Service
metadata:
  name: weather
spec:
  selector: {app: weather-api}
  ports:
    - {name: http, port: 8080}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: weather-api
spec:
  replicas: 3
  selector:
    matchLabels: {app: weather-api}
  template:
    metadata:
      labels: {app: weather-api}
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
      containers:
        - name: api
          image: squall/weather-api
          imagePullPolicy: IfNotPresent
          command: [squall-service, weather-api]
          env:
            - {name: ConnectionStrings__PgConnection, value: "Host=haproxy;Port=5000;Database=weather;Username=weather;Password=weather"}
            - {name: ConnectionStrings__PgReadConnection, value: "Host=haproxy;Port=5001;Database=weather;Username=weather;Password=weather"}
            - {name: ASPNETCORE_URLS, value: "http://+:8080"}
            # Limits concurrent logins, which can exceed the connect timeout on two cores.
            - {name: POOL_MAX, value: "4"}
            - name: ON_DATABASE_LOSS
              valueFrom:
                configMapKeyRef: {name: weather, key: on-database-loss}
          ports:
            - containerPort: 8080
          livenessProbe:
            httpGet: {path: /healthz/live, port: 8080}
            periodSeconds: 10
          # Readiness does not depend on the database, so that a
          # database outage does not make all pods unready at once.
          readinessProbe:
            httpGet: {path: /healthz/live, port: 8080}
            periodSeconds: 5
          lifecycle:
            preStop:
              sleep: {seconds: 3}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {cpu: 250m, memory: 256Mi}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: nginx
data:
  nginx.conf: |
    # Replaces the ingress.

    worker_processes 1;
    error_log /dev/stderr warn;
    pid /tmp/nginx.pid;

    events {
        worker_connections 4096;
    }

    http {
        access_log /dev/stdout;

        upstream weather {
            server weather:8080 max_fails=0;
            keepalive 64;
        }

        server {
            listen 80;

            location / {
                proxy_pass http://weather;
                proxy_http_version 1.1;
                proxy_set_header Connection "";
                proxy_connect_timeout 1s;
                proxy_read_timeout 15s;
                # Without `non_idempotent`, nginx does not retry a write that was already sent.
                proxy_next_upstream error timeout;
                add_header X-Upstream-Addr $upstream_addr always;
            }
        }
    }
---
apiVersion: v1
kind: Service
metadata:
  name: nginx
spec:
  selector: {app: nginx}
  ports:
    - {name: http, port: 80}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: nginx
spec:
  replicas: 1
  selector:
    matchLabels: {app: nginx}
  template:
    metadata:
      labels: {app: nginx}
    spec:
      containers:
        - name: nginx
          image: nginx:1.27-alpine
          ports:
            - containerPort: 80
          readinessProbe:
            tcpSocket: {port: 80}
            periodSeconds: 2
          volumeMounts:
            - {name: config, mountPath: /etc/nginx/nginx.conf, subPath: nginx.conf}
      volumes:
        - name: config
          configMap: {name: nginx}
