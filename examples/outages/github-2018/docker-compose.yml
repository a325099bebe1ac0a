# The database leader and its clients are on the east coast. A standby is on the west coast.

x-patroni: &patroni
  image: example/patroni
  command: [patroni, /etc/patroni.yml]
  healthcheck: {test: [CMD, curl, -f, "http://localhost:8008/health"], interval: 1s, retries: 60}

services:
  etcd:
    image: quay.io/coreos/etcd:v3.5.17
    command: [etcd, --listen-client-urls, "http://0.0.0.0:2379", --advertise-client-urls, "http://etcd:2379"]
  east:
    <<: *patroni
    volumes: ["./patroni.yml:/etc/patroni.yml:ro"]
    environment:
      PATRONI_NAME: east
      PATRONI_RESTAPI_CONNECT_ADDRESS: east:8008
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: east:5432
  west:
    <<: *patroni
    volumes: ["./${WEST:-patroni}.yml:/etc/patroni.yml:ro"]
    environment:
      PATRONI_NAME: west
      PATRONI_RESTAPI_CONNECT_ADDRESS: west:8008
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: west:5432
    depends_on: {east: {condition: service_healthy}}
  haproxy:
    image: haproxy:2.8
    volumes: ["./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]
    depends_on: [east, west]
  site:
    image: example/site
    ports: ["8080:8080"]
    environment: {PORT: 8080, DATABASE_URL: "postgres://postgres:secret@haproxy:5000/postgres"}
    depends_on: [haproxy]
