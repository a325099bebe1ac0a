# Promotes the replica when three checks of the primary in a row have failed.
failed=0
while [ $failed -lt 3 ]; do
    sleep 1
    if pg_isready --quiet --host=db1 --username=postgres --timeout=1; then failed=0; else failed=$((failed + 1)); fi
done
echo "db1 is dead"
until psql --host=db2 --username=postgres --command="SELECT pg_promote()"; do sleep 1; done
exec sleep infinity
