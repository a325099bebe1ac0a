#!/bin/bash
# Starts two members on loopback with real etcd and PostgreSQL 15, and prints one line per REST API request (member,
# method, path, status, body structure). Run it once with Debian's patroni and once with the emulator:
#
#   ./rest.sh patroni > rest.patroni.txt
#   ./rest.sh "/PATH/TO/squall-service patroni" > /tmp/ours.txt; diff rest.patroni.txt /tmp/ours.txt
#
# Set ETCD (`/PATH/TO/squall-service etcd`) to use another etcd implementation. The responses must be the same.
#
# Run as root: PostgreSQL runs as the user `postgres`. Needs etcd, curl, python3, PostgreSQL 15. Takes a minute or two.
# All files are in a temporary directory under /tmp. PORT sets the base port (default: 23790 and the next ten).
set -eu
agent=${1:?the agent\'s command}
port=${PORT:-23790}
home=$(mktemp -d /tmp/squall-rest.XXXXXX)
here=$(cd "$(dirname "$0")" && pwd)
bin=/usr/lib/postgresql/15/bin
started=()

finish() {
    # Stop the agents first; they stop their own PostgreSQL servers.
    for pid in "${started[@]:1}"; do kill "$pid" 2>/dev/null || true; done
    for pid in "${started[@]:1}"; do wait "$pid" 2>/dev/null || true; done
    kill "${started[0]}" 2>/dev/null || true
    for member in pg0 pg1; do
        su postgres -c "$bin/pg_ctl -D $home/$member -m immediate stop" >/dev/null 2>&1 || true
    done
    [ -n "${KEEP:-}" ] || rm -rf "$home"
}
trap finish EXIT

until_ready() {
    for _ in $(seq 180); do
        if curl -fs "http://127.0.0.1:$1/$2" >/dev/null; then return; fi
        sleep 1
    done
    echo "no /$2 on port $1 within 180 s; KEEP=1 keeps the logs" >&2
    exit 1
}

chmod 755 "$home" && chown postgres "$home"
${ETCD:-etcd} --data-dir "$home/etcd" --listen-client-urls "http://127.0.0.1:$port" \
    --advertise-client-urls "http://127.0.0.1:$port" --listen-peer-urls "http://127.0.0.1:$((port + 1))" \
    --initial-advertise-peer-urls "http://127.0.0.1:$((port + 1))" \
    --initial-cluster "default=http://127.0.0.1:$((port + 1))" >"$home/etcd.log" 2>&1 &
started+=($!)

for i in 0 1; do
    api=$((port + 2 + i)) sql=$((port + 4 + i))
    tags="{}"
    [ $i = 1 ] && tags="{room: east}"
    cat >"$home/pg$i.yml" <<YML
scope: rest
name: pg$i
restapi:
  listen: 127.0.0.1:$api
  connect_address: 127.0.0.1:$api
  authentication: {username: api, password: secret}
etcd3: {hosts: "127.0.0.1:$port"}
bootstrap:
  dcs: {ttl: 20, loop_wait: 2, retry_timeout: 5, maximum_lag_on_failover: 1048576, postgresql: {use_pg_rewind: true, parameters: {max_connections: 50}}}
  initdb: [{encoding: UTF8}, data-checksums]
postgresql:
  listen: 127.0.0.1:$sql
  connect_address: 127.0.0.1:$sql
  data_dir: $home/pg$i
  bin_dir: $bin
  authentication:
    superuser: {username: postgres, password: secret}
    replication: {username: replicator, password: secret}
    rewind: {username: rewinder, password: secret}
  parameters: {unix_socket_directories: "/tmp"}
  pg_hba:
    - host replication replicator 127.0.0.1/32 md5
    - host all all 127.0.0.1/32 md5
    - local all all trust
tags: $tags
YML
    mkdir "$home/pg$i" && chown postgres "$home/pg$i" "$home/pg$i.yml" && chmod 700 "$home/pg$i"
    HOME=$home setpriv --reuid=postgres --regid=postgres --clear-groups $agent "$home/pg$i.yml" >"$home/agent$i.log" 2>&1 &
    started+=($!)
    until_ready "$api" "$([ $i = 0 ] && echo primary || echo replica)" # pg0 becomes the leader
done
sleep 5
case ${QUESTIONS:-} in
"") python3 "$here/rest.py" "$port" ;;
*) HOME_OF_GROUP=$home PORT=$port AGENTS="${started[*]:1}" "$here/$(basename "$QUESTIONS")" ;;
esac
