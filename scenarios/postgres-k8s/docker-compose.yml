# The system in k8s/ for Docker Compose, with the same images, configuration and DNS names. Compose has no
# equivalent of readiness probes, `preStop` or rollouts.
#
#   client -> nginx:80 -> backend-{1,2}:8000 -> haproxy:5432 -> postgres-replica-{1,2}:5432 -> postgres-primary:5432
#
# VARIANT  selects nginx.conf and haproxy.cfg: fixed (default) or as-published. All other settings are from fixed.

x-postgres: &postgres
  restart: always
  healthcheck:
    test: ["CMD", "pg_isready", "-h", "127.0.0.1", "-p", "5432"]
    interval: 1s
    retries: 60

x-replica: &replica
  <<: *postgres
  image: k3d-registry.localhost:5000/postgres-replica
  build: images/postgres-replica
  command: ["-c", "hot_standby=on", "-c", "hba_file=/etc/postgresql/pg_hba.conf"]
  environment:
    PRIMARY_HOST: postgres-primary
    PRIMARY_PORT: "5432"
    REPLICATION_USER: repl
    REPLICATION_PASSWORD: repl
  volumes:
    - ./k8s/base/pg_hba.conf:/etc/postgresql/pg_hba.conf:ro
  networks:
    pods: {aliases: [postgres-replicas.highload-dns.svc.cluster.local]}

x-backend: &backend
  image: k3d-registry.localhost:5000/backend
  build:
    context: ../..
    dockerfile: scenarios/postgres-k8s/images/backend/Dockerfile
  restart: always
  stop_grace_period: 30s
  environment:
    LISTEN: 0.0.0.0:8000
    HEALTH_FORMAT: json
    DB_HOST: haproxy
    DB_PORT: "5432"
    DB_WRITE_HOST: postgres-primary
    DB_USER: app
    DB_PASSWORD: app
    DB_NAME: appdb
    DB_CONNECT_TIMEOUT_MS: "2000"
    DB_QUERY_TIMEOUT_MS: "3000"
    READY_TIMEOUT_MS: "800"
    SHUTDOWN_DELAY_MS: "10000"
  networks:
    pods: {aliases: [backend-headless.highload-dns.svc.cluster.local]}

services:
  postgres-primary:
    <<: *postgres
    image: k3d-registry.localhost:5000/postgres-primary
    build: images/postgres-primary
    container_name: postgres-primary
    command:
      - "-c"
      - "wal_level=replica"
      - "-c"
      - "max_wal_senders=10"
      - "-c"
      - "hot_standby=on"
      - "-c"
      - "hba_file=/etc/postgresql/pg_hba.conf"
      - "-c"
      - "synchronous_standby_names=ANY 1 (*)"
    environment:
      POSTGRES_DB: appdb
      POSTGRES_USER: app
      POSTGRES_PASSWORD: app
    volumes:
      - data:/var/lib/postgresql/data
      - ./k8s/base/pg_hba.conf:/etc/postgresql/pg_hba.conf:ro
      - ./k8s/base/001_init.sql:/docker-entrypoint-initdb.d/001_init.sql:ro
    networks: [pods]

  postgres-replica-1:
    <<: *replica
    container_name: postgres-replica-1

  postgres-replica-2:
    <<: *replica
    container_name: postgres-replica-2

  haproxy:
    image: k3d-registry.localhost:5000/haproxy
    build: images/haproxy
    container_name: haproxy
    restart: always
    volumes:
      - ./k8s/${VARIANT:-fixed}/haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro
    networks: [pods]

  backend-1:
    <<: *backend
    container_name: backend-1

  backend-2:
    <<: *backend
    container_name: backend-2

  nginx:
    image: k3d-registry.localhost:5000/nginx
    build: images/nginx
    container_name: nginx
    restart: always
    volumes:
      - ./k8s/${VARIANT:-fixed}/nginx.conf:/etc/nginx/nginx.conf:ro
    # The published configuration resolves the backends only at startup.
    depends_on: [backend-1, backend-2]
    # Map the cluster DNS name to Docker's DNS server.
    extra_hosts: ["kube-dns.kube-system.svc.cluster.local:127.0.0.11"]
    networks: [pods]
    ports: ["8081:80"]

volumes:
  data:

networks:
  # The cluster's pod CIDR, which pg_hba.conf allows.
  pods:
    ipam:
      config:
        - subnet: 10.42.0.0/16
