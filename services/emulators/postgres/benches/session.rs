//! Benchmarks session setup and simple queries, which a service without a connection pool pays for
//! on every request.

use std::collections::BTreeMap;

use divan::Bencher;
use squall_host::launch::MountedFile;
use squall_host::output::{OutputDriver, StandardOutput};
use squall_host::{Files, Host, ProcessSpec, Shutdown};
use squall_postgres::{config, postmaster};
use tokio_postgres::{Client, NoTls};

fn main() {
    divan::main();
}

struct Silence;

impl OutputDriver for Silence {
    fn line(&self, _: &str) {}
}

struct Stub {
    runtime: tokio::runtime::Runtime,
    host: Host,
    address: std::net::SocketAddr,
    _data: tempfile::TempDir,
}

fn start() -> Stub {
    start_with("trust")
}

fn start_with(method: &str) -> Stub {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .expect("a runtime for the benchmark");
    let data = tempfile::tempdir().expect("a directory for the benchmark");
    let env = BTreeMap::from([
        ("POSTGRES_PASSWORD".to_owned(), "secret".to_owned()),
        ("PGDATA".to_owned(), data.path().to_string_lossy().into_owned()),
    ]);
    let rules = MountedFile {
        shown_as: "pg_hba.conf".into(),
        content: format!("host all all all {method}").into(),
    };
    let launch = ProcessSpec {
        args: vec!["-c".to_owned(), "hba_file=/hba".to_owned()],
        env,
        files: Files::mounted(BTreeMap::from([("/hba".to_owned(), rules)])),
        ..ProcessSpec::default()
    };
    let (config, _) = config::load(&launch).expect("the benchmark's configuration is valid");
    // Discard the server log, which would clutter the benchmark output.
    let real = Host::real();
    let host =
        Host::new(real.name(), real.net.clone(), real.disk.clone(), StandardOutput::new(Silence));
    let address = runtime.block_on(async {
        let any = "127.0.0.1:0".parse().expect("an address");
        let listener = host.net.listen(any).expect("a port");
        let address = listener.local_addr().expect("its address");
        let run = postmaster::run_on(config, host.clone(), vec![listener], Shutdown::never());
        tokio::spawn(run);
        address
    });
    let stub = Stub { runtime, host, address, _data: data };
    // The server rejects connections until its data directory is initialized.
    while stub.runtime.block_on(stub.try_connect()).is_err() {}
    stub
}

impl Stub {
    async fn connect(&self) -> Client {
        self.try_connect().await.expect("a session")
    }

    async fn try_connect(&self) -> Result<Client, tokio_postgres::Error> {
        let stream = self.host.net.connect(self.address).await.expect("a connection");
        let (client, connection) = tokio_postgres::Config::new()
            .user("postgres")
            .password("secret")
            .connect_raw(stream, NoTls)
            .await?;
        tokio::spawn(connection);
        Ok(client)
    }
}

/// Connects, runs one query and disconnects. Measures client and server together, on loopback.
#[divan::bench]
fn session_with_one_query(bencher: Bencher) {
    let stub = start();
    bencher.bench_local(|| {
        stub.runtime.block_on(async {
            let client = stub.connect().await;
            let answer = client.simple_query("SELECT now(), inet_server_addr()").await;
            answer.expect("an answer").len()
        })
    });
}

/// Like `session_with_one_query`, with SCRAM-SHA-256 authentication. The client derives its key
/// with PBKDF2 again for each session.
#[divan::bench]
fn session_with_scram(bencher: Bencher) {
    let stub = start_with("scram-sha-256");
    bencher.bench_local(|| {
        stub.runtime.block_on(async {
            let client = stub.connect().await;
            let answer = client.simple_query("SELECT now(), inet_server_addr()").await;
            answer.expect("an answer").len()
        })
    });
}

#[divan::bench]
fn query(bencher: Bencher) {
    let stub = start();
    let client = stub.runtime.block_on(stub.connect());
    bencher.bench_local(|| {
        stub.runtime.block_on(async {
            let answer = client.simple_query("SELECT now(), inet_server_addr()").await;
            answer.expect("an answer").len()
        })
    });
}

#[divan::bench]
fn insert(bencher: Bencher) {
    let stub = start();
    let client = stub.runtime.block_on(async {
        let client = stub.connect().await;
        let table = client.batch_execute("CREATE TABLE t (id serial PRIMARY KEY, v text)").await;
        table.expect("a table");
        client
    });
    bencher.bench_local(|| {
        stub.runtime.block_on(async {
            let answer = client.simple_query("INSERT INTO t (v) VALUES ('x')").await;
            answer.expect("an answer").len()
        })
    });
}
