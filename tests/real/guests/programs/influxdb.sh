one() {
    export INFLUXDB_META_DIR=/tmp/meta INFLUXDB_DATA_DIR=/tmp/data INFLUXDB_DATA_WAL_DIR=/tmp/wal INFLUXDB_REPORTING_DISABLED=true HOME=/tmp
    exec influxd run -config /dev/null
}
probe() {
    curl -fsS -m 3 'http://one:8086/query' --data-urlencode 'q=create database d' &&
        curl -fsS -m 3 'http://one:8086/write?db=d' --data-binary 'm v=1' &&
        curl -fsS -m 3 'http://one:8086/query?db=d' --data-urlencode 'q=select count(v) from m' | grep series
}
