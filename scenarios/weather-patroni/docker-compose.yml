# A weather API on PostgreSQL, with Patroni and etcd for failover and Prometheus for monitoring.
#
#   client -> nginx:80 -> weather{1,2,3}:8080 -> haproxy:5000 (leader), :5001 (replicas) -> pg{0,1}:5432
#   pg{0,1}: a Patroni agent (REST on 8008) and PostgreSQL -> etcd{0,1,2}:2379
#   prometheus:9090 scrapes all of them and exporter{0,1}:9187 -> alertmanager:9093 -> telegram:8081
#
# Two databases, as in the original exercise; `--profile three` adds pg2 and its exporter.
#
# ON_DATABASE_LOSS  degrade (default), or crash: the API exits without a database, like the original
# PATRONI_YML       Patroni configuration file in patroni/ (default: patroni.yml)

x-etcd: &etcd
  image: quay.io/coreos/etcd:v3.4.23
  build: {context: ., dockerfile: images/etcd.Dockerfile}
  restart: unless-stopped
  environment:
    ETCD_DATA_DIR: /var/lib/etcd/member
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_INITIAL_CLUSTER: etcd0=http://etcd0:2380,etcd1=http://etcd1:2380,etcd2=http://etcd2:2380
    ETCD_INITIAL_CLUSTER_TOKEN: postgres-cluster
    ETCD_INITIAL_CLUSTER_STATE: new

x-patroni: &patroni
  image: squall/patroni
  build: {context: ../.., dockerfile: scenarios/weather-patroni/images/patroni.Dockerfile}
  command: [squall-service, patroni, /etc/patroni/patroni.yml]
  # An init process must reap PostgreSQL's orphaned processes.
  init: true
  # A clean shutdown needs time to flush all data.
  stop_grace_period: 60s

x-weather: &weather
  image: squall/weather-api
  build: {context: ../.., dockerfile: scenarios/weather-patroni/images/node.Dockerfile}
  command: [squall-service, weather-api]
  restart: always
  environment:
    ConnectionStrings__PgConnection: Host=haproxy;Port=5000;Database=weather;Username=weather;Password=weather
    ConnectionStrings__PgReadConnection: Host=haproxy;Port=5001;Database=weather;Username=weather;Password=weather
    ASPNETCORE_URLS: http://+:8080
    ON_DATABASE_LOSS: ${ON_DATABASE_LOSS:-degrade}
  # The resource limits of the original's pods.
  deploy:
    resources:
      limits: {cpus: "0.25", memory: 256M}

x-exporter: &exporter
  image: prometheuscommunity/postgres-exporter:v0.11.1
  build: {context: ., dockerfile: images/exporter.Dockerfile}
  # The alerting rules need only `pg_up`.
  command: [postgres_exporter, --disable-default-metrics, --disable-settings-metrics, --no-collector.database, --no-collector.bgwriter]
  restart: always

services:
  etcd0:
    <<: *etcd
    container_name: etcd0
    command: [etcd, --name, etcd0, --advertise-client-urls, "http://etcd0:2379", --initial-advertise-peer-urls, "http://etcd0:2380"]
    volumes: [etcd0:/var/lib/etcd]

  etcd1:
    <<: *etcd
    container_name: etcd1
    command: [etcd, --name, etcd1, --advertise-client-urls, "http://etcd1:2379", --initial-advertise-peer-urls, "http://etcd1:2380"]
    volumes: [etcd1:/var/lib/etcd]

  etcd2:
    <<: *etcd
    container_name: etcd2
    command: [etcd, --name, etcd2, --advertise-client-urls, "http://etcd2:2379", --initial-advertise-peer-urls, "http://etcd2:2380"]
    volumes: [etcd2:/var/lib/etcd]

  pg0:
    <<: *patroni
    container_name: pg0
    environment:
      PATRONI_NAME: pg0
      PATRONI_RESTAPI_CONNECT_ADDRESS: pg0:8008
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: pg0:5432
    volumes:
      - ./patroni/${PATRONI_YML:-patroni.yml}:/etc/patroni/patroni.yml:ro
      - pg0:/var/lib/postgresql

  pg1:
    <<: *patroni
    container_name: pg1
    environment:
      PATRONI_NAME: pg1
      PATRONI_RESTAPI_CONNECT_ADDRESS: pg1:8008
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: pg1:5432
    volumes:
      - ./patroni/${PATRONI_YML:-patroni.yml}:/etc/patroni/patroni.yml:ro
      - pg1:/var/lib/postgresql

  pg2:
    <<: *patroni
    container_name: pg2
    profiles: [three]
    environment:
      PATRONI_NAME: pg2
      PATRONI_RESTAPI_CONNECT_ADDRESS: pg2:8008
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: pg2:5432
    volumes:
      - ./patroni/${PATRONI_YML:-patroni.yml}:/etc/patroni/patroni.yml:ro
      - pg2:/var/lib/postgresql

  haproxy:
    image: haproxy:2.6
    build: ./haproxy
    container_name: haproxy
    restart: always
    command: [haproxy, -f, /usr/local/etc/haproxy/haproxy.cfg]
    volumes:
      - ./haproxy/haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro
    ports: ["7000:7000"]

  weather1:
    <<: *weather
    container_name: weather1

  weather2:
    <<: *weather
    container_name: weather2

  weather3:
    <<: *weather
    container_name: weather3

  nginx:
    image: nginx:1.22
    build: ./nginx
    container_name: nginx
    restart: always
    volumes:
      - ./nginx/nginx.conf:/etc/nginx/nginx.conf:ro
    depends_on: [weather1, weather2, weather3]
    ports: ["8080:80"]

  exporter0:
    <<: *exporter
    container_name: exporter0
    environment:
      DATA_SOURCE_NAME: postgresql://postgres:postgres@pg0:5432/postgres?sslmode=disable

  exporter1:
    <<: *exporter
    container_name: exporter1
    environment:
      DATA_SOURCE_NAME: postgresql://postgres:postgres@pg1:5432/postgres?sslmode=disable

  exporter2:
    <<: *exporter
    container_name: exporter2
    profiles: [three]
    environment:
      DATA_SOURCE_NAME: postgresql://postgres:postgres@pg2:5432/postgres?sslmode=disable

  prometheus:
    image: prom/prometheus:v2.42.0
    build: {context: ., dockerfile: images/prometheus.Dockerfile}
    container_name: prometheus
    command: [prometheus, --config.file=/etc/prometheus/prometheus.yml, --storage.tsdb.path=/prometheus]
    restart: always
    volumes:
      - ./monitor/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./monitor/rules.yml:/etc/prometheus/rules.yml:ro
    ports: ["9090:9090"]

  alertmanager:
    image: prom/alertmanager:v0.25.0
    build: {context: ., dockerfile: images/alertmanager.Dockerfile}
    container_name: alertmanager
    command: [alertmanager, --config.file=/etc/alertmanager/alertmanager.yml, --storage.path=/alertmanager, "--cluster.listen-address="]
    restart: always
    volumes:
      - ./monitor/alertmanager.yml:/etc/alertmanager/alertmanager.yml:ro

  # Stub for api.telegram.org.
  telegram:
    image: squall/telegram
    build: {context: ../.., dockerfile: scenarios/weather-patroni/images/node.Dockerfile}
    command: [squall-service, telegram]
    container_name: telegram
    ports: ["8081:8081"]

  # Test workload that writes directly to the members, bypassing HAProxy. Not part of the system.
  witness:
    image: squall/postgres-workload
    build: {context: ../.., dockerfile: scenarios/weather-patroni/images/node.Dockerfile}
    command: [squall-service, postgres-workload]
    container_name: witness
    profiles: [witness]
    environment:
      MEMBERS: ${MEMBERS:-pg0=pg0:5432,pg1=pg1:5432}
      DB_USER: postgres
      DB_PASSWORD: postgres
      DB_NAME: weather
      RATE: "5"
    ports: ["8090:8090"]

volumes:
  etcd0:
  etcd1:
  etcd2:
  pg0:
  pg1:
  pg2:
