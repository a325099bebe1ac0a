#!/usr/bin/env bash
# Creates the database and users from MARIADB_* or MYSQL_*, runs the scripts in /docker-entrypoint-initdb.d once, and
# starts the server as the mysql user.
set -euo pipefail

setting() { # NAME: prints MARIADB_NAME or MYSQL_NAME, or the contents of the file in ..._FILE
  local name file
  for name in "MARIADB_$1" "MYSQL_$1"; do
    file=${name}_FILE
    if [ -n "${!file:-}" ]; then cat "${!file}"; return; fi
    if [ -n "${!name:-}" ]; then echo "${!name}"; return; fi
  done
}

case ${1:-} in -*) set -- mariadbd "$@" ;; esac
case ${1:-} in mariadbd | mysqld) ;; *) exec "$@" ;; esac

data=/var/lib/mysql
if [ "$(id -u)" = 0 ]; then
  chown -R mysql "$data" /run/mysqld
  exec gosu mysql "$0" "$@"
fi

if [ ! -d "$data/mysql" ]; then
  root=$(setting ROOT_PASSWORD)
  if [ -z "$root" ] && [ -n "$(setting RANDOM_ROOT_PASSWORD)" ]; then
    root=$(pwgen -1 32)
    echo "The password of root is $root"
  fi
  if [ -z "$root" ] && [ -z "$(setting ALLOW_EMPTY_ROOT_PASSWORD)$(setting ALLOW_EMPTY_PASSWORD)" ]; then
    echo "Error: set MARIADB_ROOT_PASSWORD, MARIADB_ALLOW_EMPTY_ROOT_PASSWORD or MARIADB_RANDOM_ROOT_PASSWORD" >&2
    exit 1
  fi
  mariadb-install-db --datadir="$data" --auth-root-authentication-method=normal --skip-test-db >/dev/null

  "$@" --skip-networking --socket=/run/mysqld/first.sock &
  server=$!
  client=(mariadb --protocol=socket --socket=/run/mysqld/first.sock -uroot)
  for _ in $(seq 60); do "${client[@]}" -e 'SELECT 1' >/dev/null 2>&1 && break; sleep 0.5; done

  database=$(setting DATABASE) user=$(setting USER) password=$(setting PASSWORD)
  {
    if [ -n "$database" ]; then echo "CREATE DATABASE IF NOT EXISTS \`$database\`;"; fi
    if [ -n "$user" ]; then
      echo "CREATE USER '$user'@'%' IDENTIFIED BY '${password//\'/\'\'}';"
      if [ -n "$database" ]; then echo "GRANT ALL ON \`$database\`.* TO '$user'@'%';"; fi
    fi
    echo "CREATE USER 'root'@'%' IDENTIFIED BY '${root//\'/\'\'}';"
    echo "GRANT ALL ON *.* TO 'root'@'%' WITH GRANT OPTION;"
    echo "ALTER USER 'root'@'localhost' IDENTIFIED BY '${root//\'/\'\'}';"
  } | "${client[@]}"
  export MYSQL_PWD=$root
  for script in /docker-entrypoint-initdb.d/*; do
    case $script in
      *.sh) if [ -x "$script" ]; then "$script"; else . "$script"; fi ;;
      *.sql) "${client[@]}" $database < "$script" ;;
      *.sql.gz) gunzip -c "$script" | "${client[@]}" $database ;;
    esac
  done
  unset MYSQL_PWD
  kill "$server"
  wait "$server"
fi
exec "$@"
