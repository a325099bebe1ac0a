# The database of the first server, which the second one may copy.
echo "host replication all all trust" >> "$PGDATA/pg_hba.conf"
psql --username=postgres <<END
SET synchronous_commit = local;
CREATE TABLE visits (count int);
INSERT INTO visits VALUES (0);
END
