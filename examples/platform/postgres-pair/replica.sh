# Copies the primary at the first start, and follows it until it is promoted.
for bin in /usr/lib/postgresql/*/bin; do PATH=$PATH:$bin; done
as_postgres="setpriv --reuid=postgres --regid=postgres --clear-groups"
if [ ! -s "$PGDATA/PG_VERSION" ]; then
    install --directory --owner=postgres --group=postgres --mode=700 "$PGDATA" /var/run/postgresql
    $as_postgres pg_basebackup --host=db1 --username=postgres --pgdata="$PGDATA" --write-recovery-conf --checkpoint=fast
fi
exec $as_postgres postgres
