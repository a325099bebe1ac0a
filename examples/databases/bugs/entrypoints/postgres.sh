#!/bin/sh
# Substitutes for the entry point of the `postgres` image, with POSTGRES_HOST_AUTH_METHOD=trust.
set -e
export PGDATA=/var/lib/postgresql/data
if [ "$(id -u)" = 0 ]; then
    chown postgres:postgres $PGDATA && chmod 700 $PGDATA
    exec setpriv --reuid postgres --regid postgres --clear-groups "$0" "$@"
fi
if [ ! -s $PGDATA/PG_VERSION ]; then
    initdb --username=postgres --auth=trust
    echo "host all all all trust" >>$PGDATA/pg_hba.conf
    echo "listen_addresses = '*'" >>$PGDATA/postgresql.conf
fi
exec "$@"
