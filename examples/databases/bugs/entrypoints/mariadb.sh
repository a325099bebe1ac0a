#!/bin/sh
# Substitutes for the entry point of the `mariadb` image, with MARIADB_ALLOW_EMPTY_ROOT_PASSWORD.
set -e
if [ "$(id -u)" = 0 ]; then
    mkdir -p /run/mysqld && chown -R mysql:mysql /var/lib/mysql /run/mysqld
    printf '[mariadbd]\nskip-name-resolve\n[client-server]\nsocket=/run/mysqld/mysqld.sock\n' >/etc/mysql/my.cnf
    exec setpriv --reuid mysql --regid mysql --clear-groups "$0" "$@"
fi
if [ ! -d /var/lib/mysql/mysql ]; then
    printf '%s;\n' 'flush privileges' "create user root@'%'" "grant all on *.* to root@'%'" >/tmp/root.sql
    mariadb-install-db --datadir=/var/lib/mysql --auth-root-authentication-method=normal --skip-test-db \
        --skip-name-resolve --extra-file=/tmp/root.sql >/dev/null
fi
exec "$@"
