one() {
    [ -e /tmp/data/mysql ] || mariadb-install-db --user=root --datadir=/tmp/data --auth-root-authentication-method=normal >/dev/null
    printf 'create user if not exists a;\ngrant all on *.* to a;\ncreate database if not exists d;\n' >/tmp/init
    exec mariadbd --no-defaults --user=root --datadir=/tmp/data --socket=/tmp/s --bind-address=0.0.0.0 --init-file=/tmp/init
}
probe() { mariadb -h one -u a -e 'create table if not exists d.t (n int); insert into d.t values (1); select count(*) from d.t'; }
