//! Tests of clustered servers as guests: etcd, and PostgreSQL under Patroni.

use std::time::Duration;

use crate::harness::{
    GuestHost, RunOptions, assert_deterministic, assert_logged, is_logged, run_for, run_twice_for,
};

const ETCD: [&str; 7] = [
    "etcd",
    "--data-dir",
    "/tmp/etcd",
    "--listen-client-urls",
    "http://0.0.0.0:2379",
    "--advertise-client-urls",
    "http://etcd:2379",
];

/// Puts and gets a key through etcd's JSON API, which encodes `key` and `value` in base64.
const ETCD_CLIENT: &str = "
ask() { curl -s -m 2 http://10.0.0.2:2379/v3/$1 -d \"$2\"; echo; }
sleep 2
until ask kv/put '{\"key\": \"a2V5\", \"value\": \"dmFsdWU=\"}' | grep revision; do sleep 0.5; done
ask kv/range '{\"key\": \"a2V5\"}'";

#[test]
#[needs(GUESTS, CURL, ETCD)]
fn etcd_stores_and_returns_a_key() {
    let hosts = [GuestHost("store", &ETCD), GuestHost("client", &["sh", "-c", ETCD_CLIENT])];
    assert_logged(&run_twice_for(4, &hosts), "dmFsdWU=");
}

/// Starts a Patroni member that uses the etcd at 10.0.0.4.
const PATRONI: &str = "
export HOME=/tmp/group; mkdir $HOME 2>/dev/null
cat > $HOME/patroni.yml <<END
scope: group
name: $0
restapi: {listen: 0.0.0.0:8008, connect_address: \"$1:8008\"}
etcd3: {host: \"10.0.0.4:2379\"}
bootstrap:
  dcs: {ttl: 20, loop_wait: 2, retry_timeout: 3, postgresql: {use_pg_rewind: false}}
  initdb: [{encoding: UTF8}, {auth: trust}, {wal-segsize: '1'}]
postgresql:
  listen: 0.0.0.0:5432
  connect_address: $1:5432
  data_dir: /tmp/group/data
  bin_dir: /usr/lib/postgresql/15/bin
  basebackup: {checkpoint: fast}
  authentication: {superuser: {username: postgres, password: a}, replication: {username: replicator, password: a}}
  parameters: {unix_socket_directories: /tmp/group}
  pg_hba: [local all all trust, host all all all trust, host replication all all trust]
END
chown -R postgres $HOME
exec setpriv --reuid postgres --regid postgres --clear-groups patroni $HOME/patroni.yml";

/// Inserts a row on the current leader every second, and prints that leader's address.
const WRITER: &str = "export PGUSER=postgres PGDATABASE=postgres PGCONNECT_TIMEOUT=1
for n in $(seq 60); do
    for host in 10.0.0.2 10.0.0.3; do
        psql -qh $host -c \"create table if not exists t (n int)\" -c \"insert into t values ($n)\" && echo $n on $host
    done 2>/dev/null
    sleep 1
done
psql -Ath 10.0.0.3 -c \"select 'the first has ' || min(n) || ', and all ' || count(*) from t\"";

#[test]
#[needs(GUESTS, ETCD, PATRONI, POSTGRES, PYTHON_ETCD)]
#[ignore = "needs Patroni"]
fn patroni_fails_over_when_leader_is_killed() {
    let etcd: Vec<&str> = ETCD[..6].iter().copied().chain(["http://10.0.0.4:2379"]).collect();
    // Delay the second member so that the first becomes leader, even if it must retry etcd after 5
    // s.
    let late = format!("sleep 10\n{PATRONI}");
    let first = assert_deterministic(|| {
        let hosts = [
            GuestHost("one", &["sh", "-c", PATRONI, "one", "10.0.0.2"]),
            GuestHost("other", &["sh", "-c", &late, "other", "10.0.0.3"]),
            GuestHost("etcd", &etcd),
            GuestHost("writer", &["sh", "-c", WRITER]),
        ];
        let kill = |control: &squall_engine::Control, host| {
            control.kill(host);
            false
        };
        let options = RunOptions {
            seed: 7,
            fault: Some(kill),
            fault_after: Some(Duration::from_secs(20)),
            ..RunOptions::default()
        };
        run_for(100, options, &hosts)
    });
    for text in ["writer: 19 on 10.0.0.2", "writer: 60 on 10.0.0.3", "promoted self to leader"] {
        assert!(is_logged(&first.lines, text), "{:#?}", first.lines);
    }
}
