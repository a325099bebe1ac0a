x-node: &node
  image: mariadb:10.11
  entrypoint: [sh, /galera.sh]
  command:
    - --wsrep-on
    - --wsrep-provider=/usr/lib/galera/libgalera_smm.so
    - --wsrep-provider-options=gcache.size=4M
    - --wsrep-cluster-address=gcomm://galera1,galera2,galera3
    - --wsrep-sync-wait=${SYNC_WAIT:-0}
    - --binlog-format=row
    - --innodb-autoinc-lock-mode=2
    - --innodb-snapshot-isolation=on # the default in the versions that Jepsen tested
    - --innodb-buffer-pool-size=16M
    - --innodb-log-file-size=4M
  environment: {MARIADB_ALLOW_EMPTY_ROOT_PASSWORD: "1", MARIADB_INITDB_SKIP_TZINFO: "1"}
  volumes: ["./galera.sh:/galera.sh:ro"]
  # A node accepts TCP connections only after it has joined the cluster.
  healthcheck: {test: [CMD, bash, -c, ": </dev/tcp/127.0.0.1/3306"], interval: 2s, retries: 60}
  restart: always

services:
  galera1: {<<: *node, hostname: galera1}
  galera2: {<<: *node, hostname: galera2, depends_on: {galera1: {condition: service_healthy}}}
  galera3: {<<: *node, hostname: galera3, depends_on: {galera2: {condition: service_healthy}}}
  client:
    image: squall-bugs-client
    build: ../client-image
    environment: {ISOLATION: repeatable read}
    volumes: ["../../clients:/clients:ro"]
