# Two nodes, of which one joins the other.
node() {
    own=$1 && shift
    mkdir -p /tmp/data && chown mysql:mysql /tmp/data
    [ -e /tmp/data/mysql ] || mariadb-install-db --user=mysql --datadir=/tmp/data --auth-root-authentication-method=normal >/dev/null
    printf 'create user if not exists a;\ngrant all on *.* to a;\ncreate database if not exists d;\n' >/tmp/init
    exec setpriv --reuid mysql --regid mysql --clear-groups mariadbd --no-defaults --datadir=/tmp/data --socket=/tmp/s \
        --bind-address=0.0.0.0 --binlog-format=row --innodb-autoinc-lock-mode=2 --wsrep-on=1 --wsrep-sst-method=rsync \
        --wsrep-provider=/usr/lib/galera/libgalera_smm.so --wsrep-node-address=$own "$@"
}
one() {
    sleep 5
    node one --wsrep-cluster-address=gcomm://two
}
two() { node two --wsrep-cluster-address=gcomm:// --init-file=/tmp/init; }
probe() {
    mariadb -h one -u a -e 'create table if not exists d.t (n int primary key auto_increment); insert into d.t values ()' &&
        mariadb -h two -u a -e 'select count(*) from d.t'
}
