services:
  db:
    image: postgres:15
    command: [postgres, -c, "fsync=${FSYNC:-on}", -c, "wal_sync_method=${WAL_SYNC_METHOD:-fdatasync}"]
    environment: {POSTGRES_PASSWORD: secret}
    healthcheck: {test: ["CMD", "pg_isready", "-h", "localhost", "-U", "postgres"], interval: 1s, retries: 30}
    restart: always
  etcd:
    image: quay.io/coreos/etcd:v3.4.23
    command: [etcd, --data-dir, /data, --listen-client-urls, "http://0.0.0.0:2379", --advertise-client-urls, "http://etcd:2379"]
    restart: always
  tests:
    image: python:3.11
    command: [sleep, infinity]
    volumes: [./workload.py:/workload.py]
    depends_on:
      db: {condition: service_healthy}
