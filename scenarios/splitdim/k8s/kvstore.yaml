# The store: one pod with a persistent volume, so its log survives restarts.
apiVersion: v1
kind: Service
metadata:
  name: kvstore
  labels: {app: kvstore}
spec:
  selector: {app: kvstore}
  ports:
    - name: http
      port: 8081
      targetPort: 8081
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvstore
  labels: {app: kvstore}
spec:
  serviceName: kvstore
  replicas: 1
  selector:
    matchLabels: {app: kvstore}
  template:
    metadata:
      labels: {app: kvstore}
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        fsGroup: 65534
      containers:
        - name: kvstore
          image: localhost/kvstore:latest
          imagePullPolicy: IfNotPresent
          env:
            - name: KVSTORE_DATA
              value: /var/lib/kvstore/data
          ports:
            - containerPort: 8081
          readinessProbe:
            httpGet: {path: /healthz, port: 8081}
            periodSeconds: 1
          volumeMounts:
            - name: data
              mountPath: /var/lib/kvstore
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 1Gi
