# Initializes the data directory if needed, with the passwords, user and database from the environment, runs the files
# in /docker-entrypoint-initdb.d, and starts the server with the container's arguments.
set -e
data=/var/lib/mysql
socket=/run/mysqld/mysqld.sock
as_mysql() { setpriv --reuid mysql --regid mysql --clear-groups "$@"; }

# Reads a setting such as MYSQL_DATABASE or MARIADB_DATABASE, or its `_FILE` variant.
given() {
    for name in "MARIADB_$1" "MYSQL_$1"; do
        eval "value=\$$name file=\$${name}_FILE"
        if [ -n "$file" ]; then value=$(cat "$file"); fi
        if [ -n "$value" ]; then printf %s "$value" | sed "s/[\\\\']/\\\\&/g"; return; fi
    done
}

make() {
    password=$(given ROOT_PASSWORD)
    if [ -z "$password$(given ALLOW_EMPTY_ROOT_PASSWORD)$(given ALLOW_EMPTY_PASSWORD)$(given RANDOM_ROOT_PASSWORD)" ]; then
        echo "Error: Database is uninitialized and password option is not specified." >&2
        exit 1
    fi
    if [ "$(given USER)" = root ]; then
        echo 'MYSQL_USER="root", MYSQL_USER and MYSQL_PASSWORD are for a regular user and not for the root user' >&2
        exit 1
    fi
    as_mysql mariadb-install-db --datadir="$data" --auth-root-authentication-method=normal --skip-test-db >/dev/null
    database=$(given DATABASE) user=$(given USER)
    {
        echo "FLUSH PRIVILEGES;"
        echo "DELETE FROM mysql.global_priv WHERE User = 'root' AND Host <> 'localhost';"
        echo "FLUSH PRIVILEGES;"
        echo "CREATE USER root@'%';"
        echo "GRANT ALL ON *.* TO root@'%' WITH GRANT OPTION;"
        echo "ALTER USER root@localhost IDENTIFIED BY '$password';"
        echo "ALTER USER root@'%' IDENTIFIED BY '$password';"
        [ -z "$database" ] || echo "CREATE DATABASE IF NOT EXISTS \`$database\`;"
        if [ -n "$user" ]; then
            echo "CREATE USER '$user'@'%' IDENTIFIED BY '$(given PASSWORD)';"
            [ -z "$database" ] || echo "GRANT ALL ON \`$database\`.* TO '$user'@'%';"
        fi
    } > /tmp/first.sql
    # Bootstrap mode reads one statement per line from stdin and needs no connection.
    as_mysql "$1" --datadir="$data" --bootstrap --skip-networking < /tmp/first.sql
    rm /tmp/first.sql
    [ -z "$(ls /docker-entrypoint-initdb.d 2>/dev/null)" ] || fill "$1"
}

# Runs the user's init files with networking disabled.
fill() {
    setpriv --reuid mysql --regid mysql --clear-groups "$1" --datadir="$data" --socket="$socket" --skip-networking &
    server=$!
    client="mariadb --socket=$socket --user=root --password=$(given ROOT_PASSWORD)"
    until $client -e 'SELECT 1' >/dev/null 2>&1; do sleep 0.2; done
    for file in /docker-entrypoint-initdb.d/*; do
        case $file in
            *.sql) echo "$0: running $file"; $client $database < "$file" ;;
            *.sql.gz) echo "$0: running $file"; gunzip -c "$file" | $client $database ;;
            *.sh) echo "$0: running $file"; . "$file" ;;
        esac
    done
    kill "$server"
    wait "$server" || true
}

mkdir -p "$data" /run/mysqld
chown -R mysql:mysql "$data" /run/mysqld
[ -d "$data/mysql" ] || make "$1"
program=$1
shift
# Remove the local machine's configuration, which the image does not have.
rm -f /etc/mysql/mariadb.conf.d/50-server.cnf 2>/dev/null || true # it may be a mount point
exec setpriv --reuid mysql --regid mysql --clear-groups "$program" --datadir="$data" --socket="$socket" --skip-name-resolve "$@"
