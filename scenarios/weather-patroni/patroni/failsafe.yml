# Like patroni.yml, with failsafe mode.
# Shared by all members. PATRONI_NAME and the two connect addresses are set per member.

scope: postgres-cluster
namespace: /service/
name: pg

restapi:
  listen: 0.0.0.0:8008
  connect_address: pg:8008

etcd3:
  hosts: [etcd0:2379, etcd1:2379, etcd2:2379]

bootstrap:
  dcs:
    ttl: 30
    loop_wait: 10
    retry_timeout: 10
    maximum_lag_on_failover: 1048576
    failsafe_mode: true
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
