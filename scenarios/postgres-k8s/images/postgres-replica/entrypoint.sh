#!/usr/bin/env bash
# Waits for the primary, takes a base backup if there is no data yet, and execs the server as a standby with the
# given arguments.
#
#   PRIMARY_HOST          primary's host name; required
#   PRIMARY_PORT          primary's port (default: 5432)
#   REPLICATION_USER      replication role; required
#   REPLICATION_PASSWORD  password of that role; required
set -euo pipefail

: "${PRIMARY_HOST:?}" "${REPLICATION_USER:?}" "${REPLICATION_PASSWORD:?}"
port=${PRIMARY_PORT:-5432}

# The kubelet would restart the container, but polling here is faster than its backoff.
until getent hosts "$PRIMARY_HOST" >/dev/null; do
    echo "entrypoint: no address for $PRIMARY_HOST yet"
    sleep 1
done
until pg_isready --quiet --host="$PRIMARY_HOST" --port="$port"; do
    echo "entrypoint: $PRIMARY_HOST does not take connections yet"
    sleep 2
done

copy() {
    # Discard the remains of an interrupted backup.
    rm -rf "$PGDATA"
    install -d -m 0700 "$PGDATA"
    # -R writes primary_conninfo, including the password.
    PGPASSWORD=$REPLICATION_PASSWORD pg_basebackup \
        --host="$PRIMARY_HOST" --port="$port" --username="$REPLICATION_USER" \
        --pgdata="$PGDATA" --format=plain --wal-method=stream --progress --write-recovery-conf \
        --checkpoint=fast
}

if [ ! -e "$PGDATA/entrypoint.done" ]; then
    # Each backup starts with a checkpoint, and another replica's checkpoint may remove
    # WAL that this backup needs: "requested WAL segment … has already been removed".
    until copy; do
        echo "entrypoint: the copy failed"
        sleep 2
    done
    touch "$PGDATA/entrypoint.done"
fi
touch "$PGDATA/standby.signal"

exec postgres -D "$PGDATA" -c listen_addresses='*' "$@"
