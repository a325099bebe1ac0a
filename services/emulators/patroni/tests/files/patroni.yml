# A typical configuration for one member of a two-member cluster.
scope: postgres-cluster
namespace: /db/
name: pg-0

restapi:
  listen: 0.0.0.0:18008
  connect_address: 10.0.10.5:18008
  authentication:
    username: patroni
    password: "a: secret"

etcd3:
  hosts:
  - 127.0.0.1:12379
  - 127.0.0.1:12379

bootstrap:
  dcs:
    ttl: 30
    loop_wait: 10
    retry_timeout: 10
    maximum_lag_on_failover: 1048576
    master_start_timeout: 120
    synchronous_mode: on
    check_timeline: true
    postgresql:
      use_pg_rewind: true
      remove_data_directory_on_diverged_timelines: true
      use_slots: true
      parameters:
        wal_level: hot_standby
        hot_standby: "on"
        max_connections: 200
        wal_keep_segments: 8
        max_wal_senders: 5
        archive_timeout: 1800s
        log_checkpoints: on
        archive_command: mkdir -p ../wal && test ! -f ../wal/%f && cp %p ../wal/%f
  initdb:
  - encoding: UTF8
  - data-checksums
  - locale: C.UTF-8
  pg_hba:
  - host replication replicator 10.0.0.0/8 scram-sha-256
  - host all all 0.0.0.0/0 scram-sha-256
  post_init: /usr/local/bin/setup_cluster.sh "with a blank"
  users:
    admin:
      password: admin%
      options:
      - createrole
      - createdb

postgresql:
  listen: 10.0.10.5,127.0.0.1:5433
  connect_address: 10.0.10.5:5433
  data_dir: /tmp/squall-patroni-example/data
  bin_dir: /usr/lib/postgresql/15/bin
  pgpass: /tmp/pgpass0
  use_unix_socket: true
  authentication:
    replication:
      username: replicator
      password: rep-pass
    superuser:
      username: postgres
      password: zalando
    rewind:
      username: rewind_user
      password: rewind_password
  parameters:
    unix_socket_directories: '/tmp'
    logging_collector: off
  callbacks:
    on_start: /bin/true
    on_role_change: sh -c 'echo "$@" >> /tmp/roles'
  create_replica_methods:
  - basebackup
  basebackup:
    checkpoint: fast
  remove_data_directory_on_rewind_failure: true

watchdog:
  mode: automatic
  device: /dev/watchdog

log:
  level: INFO

tags:
  nofailover: false
  noloadbalance: false
  clonefrom: true
  nosync: false
  datacenter: eu-1
