# Starts Patroni as the postgres user, with the PostgreSQL binaries in PATH.
set -e
PATH=$PATH:$(ls -d /usr/lib/postgresql/*/bin 2>/dev/null | sort -V | tail -n 1)
[ "$(id -u)" = 0 ] || exec "$@"
export HOME=/var/lib/postgresql
mkdir -p "$HOME" /var/run/postgresql
chown postgres:postgres "$HOME" /var/run/postgresql
exec setpriv --reuid postgres --regid postgres --clear-groups "$@"
