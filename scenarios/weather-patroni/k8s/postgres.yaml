# Two databases with Patroni agents, as in the original exercise: StatefulSet pods pg-0 and pg-1.
apiVersion: v1
kind: ConfigMap
metadata:
  name: patroni
data:
  patroni.yml: |
    # Shared by all members. PATRONI_NAME and the two connect addresses are set per member.

    scope: postgres-cluster
    namespace: /service/
    name: pg

    restapi:
      listen: 0.0.0.0:8008
      connect_address: pg:8008

    etcd3:
      hosts: [etcd-0.etcd:2379, etcd-1.etcd:2379, etcd-2.etcd:2379]

    bootstrap:
      dcs:
        ttl: 30
        loop_wait: 10
        retry_timeout: 10
        maximum_lag_on_failover: 1048576
        postgresql:
          use_pg_rewind: true
          use_slots: true
          parameters:
            max_connections: 200
            wal_level: replica
            hot_standby: "on"
      initdb:
        - encoding: UTF8
        - data-checksums
      # Patroni appends the new cluster's connection string as an argument.
      post_bootstrap: >-
        psql -q -v ON_ERROR_STOP=1
        -c "CREATE ROLE weather LOGIN PASSWORD 'weather'"
        -c "CREATE DATABASE weather OWNER weather"
        -d

    postgresql:
      listen: 0.0.0.0:5432
      connect_address: pg:5432
      data_dir: /var/lib/postgresql/data
      # Otherwise a base backup waits for a spread checkpoint, which takes minutes.
      basebackup: {checkpoint: fast}
      authentication:
        superuser: {username: postgres, password: postgres}
        replication: {username: replicator, password: replicator}
        rewind: {username: rewind, password: rewind}
      pg_hba:
        - host replication replicator 0.0.0.0/0 scram-sha-256
        - host all all 0.0.0.0/0 scram-sha-256
---
apiVersion: v1
kind: Service
metadata:
  name: pg
  labels: {app: pg}
spec:
  clusterIP: None
  # A replica must resolve the leader before it is ready.
  publishNotReadyAddresses: true
  selector: {app: pg}
  ports:
    - {name: postgres, port: 5432}
    - {name: patroni, port: 8008}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: pg
spec:
  serviceName: pg
  replicas: 2
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: pg}
  template:
    metadata:
      labels: {app: pg}
    spec:
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        fsGroup: 999
      containers:
        - name: patroni
          image: squall/patroni
          imagePullPolicy: IfNotPresent
          command: [squall-service, patroni, /etc/patroni/patroni.yml]
          env:
            - name: PATRONI_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - {name: PATRONI_RESTAPI_CONNECT_ADDRESS, value: "$(PATRONI_NAME).pg:8008"}
            - {name: PATRONI_POSTGRESQL_CONNECT_ADDRESS, value: "$(PATRONI_NAME).pg:5432"}
          ports:
            - containerPort: 5432
            - containerPort: 8008
          readinessProbe:
            httpGet: {path: /readiness, port: 8008}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /liveness, port: 8008}
            initialDelaySeconds: 30
            periodSeconds: 10
          volumeMounts:
            - {name: config, mountPath: /etc/patroni}
            - {name: data, mountPath: /var/lib/postgresql}
      volumes:
        - name: config
          configMap: {name: patroni}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: haproxy
data:
  haproxy.cfg: |
    # Port 5000: leader. 5001: replicas. 5002: synchronous replicas. 5003: asynchronous
    # replicas. Health checks get each member's role from its Patroni REST API.

    global
        maxconn 1000
        log stdout format raw local0

    defaults
        mode tcp
        log global
        retries 2
        timeout client 30m
        timeout connect 5s
        timeout server 30m
        timeout check 5s

    resolvers k8s
        parse-resolv-conf
        hold valid 5s

    listen stats
        mode http
        bind *:7000
        timeout client 10s
        timeout server 10s
        stats enable
        stats uri /

    listen master
        bind *:5000
        option httpchk OPTIONS /primary
        http-check expect status 200
        default-server inter 3s fastinter 1s fall 3 rise 4 on-marked-down shutdown-sessions init-addr none resolvers k8s
        server pg-0 "pg-0.pg.${NAMESPACE}.svc.cluster.local:5432" maxconn 100 check port 8008
        server pg-1 "pg-1.pg.${NAMESPACE}.svc.cluster.local:5432" maxconn 100 check port 8008

    listen replicas
        bind *:5001
        balance roundrobin
        option httpchk OPTIONS /replica
        http-check expect status 200
        default-server inter 3s fastinter 1s fall 3 rise 2 on-marked-down shutdown-sessions init-addr none resolvers k8s
        server pg-0 "pg-0.pg.${NAMESPACE}.svc.cluster.local:5432" maxconn 100 check port 8008
        server pg-1 "pg-1.pg.${NAMESPACE}.svc.cluster.local:5432" maxconn 100 check port 8008

    listen replicas_sync
        bind *:5002
        balance roundrobin
        option httpchk OPTIONS /sync
        http-check expect status 200
        default-server inter 3s fastinter 1s fall 3 rise 2 on-marked-down shutdown-sessions init-addr none resolvers k8s
        server pg-0 "pg-0.pg.${NAMESPACE}.svc.cluster.local:5432" maxconn 100 check port 8008
        server pg-1 "pg-1.pg.${NAMESPACE}.svc.cluster.local:5432" maxconn 100 check port 8008

    listen replicas_async
        bind *:5003
        balance roundrobin
        option httpchk OPTIONS /async
        http-check expect status 200
        default-server inter 3s fastinter 1s fall 3 rise 2 on-marked-down shutdown-sessions init-addr none resolvers k8s
        server pg-0 "pg-0.pg.${NAMESPACE}.svc.cluster.local:5432" maxconn 100 check port 8008
        server pg-1 "pg-1.pg.${NAMESPACE}.svc.cluster.local:5432" maxconn 100 check port 8008
---
apiVersion: v1
kind: Service
metadata:
  name: haproxy
spec:
  selector: {app: haproxy}
  ports:
    - {name: master, port: 5000}
    - {name: replicas, port: 5001}
    - {name: sync, port: 5002}
    - {name: async, port: 5003}
    - {name: stats, port: 7000}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: haproxy
spec:
  replicas: 1
  selector:
    matchLabels: {app: haproxy}
  template:
    metadata:
      labels: {app: haproxy}
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 99
      containers:
        - name: haproxy
          image: haproxy:2.6
          args: [haproxy, -f, /usr/local/etc/haproxy/haproxy.cfg]
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
          ports:
            - containerPort: 5000
            - containerPort: 5001
            - containerPort: 7000
          readinessProbe:
            tcpSocket: {port: 5000}
            periodSeconds: 2
          volumeMounts:
            - {name: config, mountPath: /usr/local/etc/haproxy}
      volumes:
        - name: config
          configMap: {name: haproxy}
