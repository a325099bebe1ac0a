# Initializes a cluster if needed, with the user, password and database from the environment, runs the files in
# /docker-entrypoint-initdb.d, and starts the server with the container's arguments.
#
# The official image has no replica mode. If PRIMARY_HOST is set, as in custom replica images, the cluster is cloned
# from that server and runs as its standby. The PostgreSQL emulator does the same.
set -e
PATH=$(ls -d /usr/lib/postgresql/*/bin 2>/dev/null | sort -V | tail -n 1):$PATH
export PGDATA="${PGDATA:-/var/lib/postgresql/data}"
user=${POSTGRES_USER:-postgres}
database=${POSTGRES_DB:-$user}
[ -z "$POSTGRES_PASSWORD_FILE" ] || POSTGRES_PASSWORD=$(cat "$POSTGRES_PASSWORD_FILE")
as_postgres() { setpriv --reuid postgres --regid postgres --clear-groups "$@"; }
own() {
    mkdir -p "$1"
    chown -R postgres:postgres "$1"
}
own /var/run/postgresql

make() {
    if [ -z "$POSTGRES_PASSWORD" ] && [ "$POSTGRES_HOST_AUTH_METHOD" != trust ]; then
        echo "Error: Database is uninitialized and superuser password is not specified." >&2
        exit 1
    fi
    printf '%s\n' "$POSTGRES_PASSWORD" > /tmp/password
    password=--pwfile=/tmp/password
    [ -n "$POSTGRES_PASSWORD" ] || password=
    # The image uses 16 MB WAL segments. Use small ones, because the simulation copies a file at each sync. One sync at
    # the end is enough.
    as_postgres initdb --no-sync --wal-segsize=1 --username="$user" $password --auth-local=trust --auth-host=trust $POSTGRES_INITDB_ARGS >/dev/null
    rm /tmp/password
    printf '\nhost all all all %s\n' "${POSTGRES_HOST_AUTH_METHOD:-scram-sha-256}" >> "$PGDATA/pg_hba.conf"
    printf "\nlisten_addresses = '*'\n" >> "$PGDATA/postgresql.conf"
    as_postgres pg_ctl -w start -l /dev/null -o "-c listen_addresses='' -c fsync=off" >/dev/null
    export PGUSER="$user" PGDATABASE="$database"
    [ "$database" = postgres ] || psql -q -d postgres -c "CREATE DATABASE \"$database\""
    for file in /docker-entrypoint-initdb.d/*; do
        case $file in
            *.sql) echo "$0: running $file"; psql -q -v ON_ERROR_STOP=1 --no-psqlrc -f "$file" ;;
            *.sql.gz) echo "$0: running $file"; gunzip -c "$file" | psql -q -v ON_ERROR_STOP=1 --no-psqlrc ;;
            *.sh) echo "$0: running $file"; . "$file" ;;
        esac
    done
    as_postgres pg_ctl -m fast -w stop >/dev/null
    sync -f "$PGDATA"
    unset PGUSER PGDATABASE
}

primary="--host=$PRIMARY_HOST --port=${PRIMARY_PORT:-5432} --username=${REPLICATION_USER:-${REPL_USER:-postgres}}"
copy() {
    PGPASSWORD=${REPLICATION_PASSWORD:-$REPL_PASSWORD} as_postgres pg_basebackup $primary --pgdata="$PGDATA" \
        --write-recovery-conf --checkpoint=fast
}

if [ -n "$PRIMARY_HOST" ]; then
    until getent hosts "$PRIMARY_HOST" >/dev/null; do sleep 1; done
    until pg_isready $primary; do sleep 2; done
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
    own "$PGDATA"
    chmod 700 "$PGDATA"
    if [ -n "$PRIMARY_HOST" ]; then copy; else make; fi
fi
[ -z "$PRIMARY_HOST" ] || as_postgres touch "$PGDATA/standby.signal"
exec setpriv --reuid postgres --regid postgres --clear-groups "$@"
