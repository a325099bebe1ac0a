# A three-member Patroni cluster on etcd, and a workload that writes to every member. INJECTED_BUG selects the bug, as
# in docker-compose.yml.

x-etcd: &etcd
  image: quay.io/coreos/etcd:v3.4.23
  restart: unless-stopped
  environment:
    ETCD_DATA_DIR: /var/lib/etcd
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_INITIAL_CLUSTER: etcd0=http://etcd0:2380,etcd1=http://etcd1:2380,etcd2=http://etcd2:2380

x-patroni: &patroni
  image: squall/patroni
  command: [squall-service, patroni, /etc/patroni/patroni.yml]
  volumes:
    - ../../scenarios/weather-patroni/patroni/${PATRONI_YML:-patroni.yml}:/etc/patroni/patroni.yml:ro

services:
  etcd0:
    <<: *etcd
    command: [etcd, --name, etcd0, --advertise-client-urls, "http://etcd0:2379", --initial-advertise-peer-urls, "http://etcd0:2380"]
  etcd1:
    <<: *etcd
    command: [etcd, --name, etcd1, --advertise-client-urls, "http://etcd1:2379", --initial-advertise-peer-urls, "http://etcd1:2380"]
  etcd2:
    <<: *etcd
    command: [etcd, --name, etcd2, --advertise-client-urls, "http://etcd2:2379", --initial-advertise-peer-urls, "http://etcd2:2380"]

  pg0:
    <<: *patroni
    environment:
      PATRONI_NAME: pg0
      PATRONI_RESTAPI_CONNECT_ADDRESS: pg0:8008
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: pg0:5432
      SQUALL_INJECTED_BUGS: ${INJECTED_BUG:-}
  pg1:
    <<: *patroni
    environment:
      PATRONI_NAME: pg1
      PATRONI_RESTAPI_CONNECT_ADDRESS: pg1:8008
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: pg1:5432
      SQUALL_INJECTED_BUGS: ${INJECTED_BUG:-}
  pg2:
    <<: *patroni
    environment:
      PATRONI_NAME: pg2
      PATRONI_RESTAPI_CONNECT_ADDRESS: pg2:8008
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: pg2:5432
      SQUALL_INJECTED_BUGS: ${INJECTED_BUG:-}

  witness:
    image: squall/postgres-workload
    command: [squall-service, postgres-workload]
    environment:
      MEMBERS: pg0=pg0:5432,pg1=pg1:5432,pg2=pg2:5432
      DB_USER: postgres
      DB_PASSWORD: postgres
      DB_NAME: postgres
      RATE: "10"
    ports: ["8090:8090"]
