#!/usr/bin/env bash
# Creates the database from POSTGRES_DB, POSTGRES_USER and POSTGRES_PASSWORD, runs the scripts in
# /docker-entrypoint-initdb.d once, and starts the server as the postgres user.
set -euo pipefail

setting() { # NAME DEFAULT: prints the variable NAME, or the contents of the file in NAME_FILE
  local file=$1_FILE
  if [ -n "${!file:-}" ]; then cat "${!file}"; else echo "${!1:-$2}"; fi
}

case ${1:-} in -*) set -- postgres "$@" ;; esac
[ "${1:-}" = postgres ] || exec "$@"

if [ "$(id -u)" = 0 ]; then
  mkdir -p "$PGDATA"
  chown -R postgres "$PGDATA" /run/postgresql
  chmod 700 "$PGDATA"
  exec gosu postgres "$0" "$@"
fi

if [ ! -s "$PGDATA/PG_VERSION" ]; then
  user=$(setting POSTGRES_USER postgres)
  database=$(setting POSTGRES_DB "$user")
  PGPASSWORD=$(setting POSTGRES_PASSWORD "")
  method=${POSTGRES_HOST_AUTH_METHOD:-scram-sha-256}
  if [ -z "$PGPASSWORD" ] && [ "$method" != trust ]; then
    echo "Error: set POSTGRES_PASSWORD, or POSTGRES_HOST_AUTH_METHOD=trust" >&2
    exit 1
  fi
  export PGPASSWORD
  secret=$(mktemp)
  echo "${PGPASSWORD:-unused}" > "$secret"
  eval "initdb --username=\"\$user\" --pwfile=\"\$secret\" ${POSTGRES_INITDB_ARGS:-}"
  rm "$secret"
  echo "host all all all $method" >> "$PGDATA/pg_hba.conf"

  pg_ctl -D "$PGDATA" -o "-c listen_addresses=''" -w start
  client=(psql -v ON_ERROR_STOP=1 --no-psqlrc --username "$user")
  if [ "$database" != postgres ]; then "${client[@]}" --dbname postgres -c "CREATE DATABASE \"$database\""; fi
  for script in /docker-entrypoint-initdb.d/*; do
    case $script in
      *.sh) if [ -x "$script" ]; then "$script"; else . "$script"; fi ;;
      *.sql) "${client[@]}" --dbname "$database" -f "$script" ;;
      *.sql.gz) gunzip -c "$script" | "${client[@]}" --dbname "$database" ;;
    esac
  done
  pg_ctl -D "$PGDATA" -m fast -w stop
  unset PGPASSWORD
fi
exec "$@"
