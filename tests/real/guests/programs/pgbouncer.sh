# PostgreSQL on another machine.
one() {
    printf '[databases]\n* = host=two user=postgres\n[pgbouncer]\nlisten_addr=*\nauth_type=any\nuser=postgres\n' >/tmp/ini
    exec pgbouncer /tmp/ini
}
two() {
    PATH=/usr/lib/postgresql/15/bin:$PATH
    mkdir /tmp/data && chown postgres /tmp/data
    setpriv --reuid postgres --clear-groups initdb -A trust -D /tmp/data >/dev/null
    echo 'host all all all trust' >>/tmp/data/pg_hba.conf
    exec setpriv --reuid postgres --clear-groups postgres -D /tmp/data -k /tmp -h '*'
}
probe() { psql "host=one port=6432 user=postgres dbname=postgres connect_timeout=3" -Atc 'select now()'; }
