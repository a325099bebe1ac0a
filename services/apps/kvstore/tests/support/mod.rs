//! Test helpers: a store on a real socket, and a keep-alive HTTP client.

use std::net::SocketAddr;
use std::time::Duration;

use squall_host::disk::Disk;
use squall_host::launch::chain;
use squall_host::net::TcpStream;
use squall_host::output::StandardOutput;
use squall_host::{Host, ProcessSpec, Shutdown, Trigger};
use squall_testing::{OutputLines, TestDisk};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::task::JoinHandle;

/// Timeout for each test operation, long enough for a loaded machine.
pub(crate) const TEST_TIMEOUT: Duration = Duration::from_secs(60);

/// Returns a host with the real network and the given test disk, and its captured output.
pub(crate) fn host(disk: &TestDisk) -> (Host, OutputLines) {
    let lines = OutputLines::default();
    let mut host = Host::real();
    host.disk = Disk::new(disk.clone());
    host.out = StandardOutput::new(lines.clone());
    (host, lines)
}

fn launch(args: &[&str], env: &[(&str, &str)]) -> ProcessSpec {
    let pair = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    ProcessSpec {
        args: args.iter().map(|arg| (*arg).to_owned()).collect(),
        env: env.iter().map(pair).collect(),
        ..ProcessSpec::default()
    }
}

/// Runs a kvstore subcommand and returns its result and output.
pub(crate) async fn command(disk: &TestDisk, args: &[&str]) -> (Result<(), String>, String) {
    let (host, lines) = host(disk);
    let loaded = squall_kvstore::load(&launch(args, &[])).unwrap();
    let ended = loaded.start(host, Shutdown::never()).await;
    (ended.map_err(|error| chain(&*error)), lines.text())
}

pub(crate) struct Service {
    pub(crate) address: SocketAddr,
    pub(crate) stop: Trigger,
    pub(crate) lines: OutputLines,
    ended: JoinHandle<Result<(), String>>,
}

/// Starts a store in `/data` and waits until it listens or exits.
pub(crate) async fn start(disk: &TestDisk, env: &[(&str, &str)]) -> Service {
    let (host, lines) = host(disk);
    let address = squall_testing::free_address();
    let listen = address.to_string();
    let mut all = vec![("LISTEN", &*listen), ("KVSTORE_DATA", "/data/")];
    all.extend(env);
    let loaded = squall_kvstore::load(&launch(&[], &all)).unwrap();
    let (stop, shutdown) = Shutdown::new();
    let running = loaded.start(host.clone(), shutdown);
    let ended = tokio::spawn(async move { running.await.map_err(|error| chain(&*error)) });
    let up = async {
        while host.net.connect(address).await.is_err() && !ended.is_finished() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, up).await.unwrap();
    Service { address, stop, lines, ended }
}

impl Service {
    /// Waits for the store to exit and returns its result.
    pub(crate) async fn wait_for_exit(self) -> Result<(), String> {
        tokio::time::timeout(TEST_TIMEOUT, self.ended).await.unwrap().unwrap()
    }

    /// Aborts the store's task to approximate SIGKILL. Sockets are not handled as in a real kill.
    pub(crate) async fn kill(self) {
        self.ended.abort();
        assert!(self.ended.await.is_err());
    }

    pub(crate) async fn client(&self) -> Client {
        let stream = Host::real().net.connect(self.address).await.unwrap();
        Client(BufReader::new(stream))
    }

    /// Sends one request on a new connection and returns the status and body.
    pub(crate) async fn request(&self, request: &str, body: &str) -> (u16, String) {
        self.client().await.request(request, body).await
    }
}

pub(crate) struct Client(pub(crate) BufReader<TcpStream>);

impl Client {
    /// Sends a request. `request` holds the method and path, then one extra header per line.
    pub(crate) async fn send(&mut self, request: &str, body: &[u8]) {
        let (first, headers) = request.split_once('\n').unwrap_or((request, ""));
        let headers: String = headers.lines().map(|header| format!("{header}\r\n")).collect();
        let length = body.len();
        let head =
            format!("{first} HTTP/1.1\r\nHost: x\r\n{headers}Content-Length: {length}\r\n\r\n");
        self.0.write_all(&[head.as_bytes(), body].concat()).await.unwrap();
    }

    /// Reads a response's status, headers and body. Returns `None` if the connection closes first.
    pub(crate) async fn read_response(&mut self) -> Option<(u16, String, String)> {
        let exchange = async {
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") {
                if !matches!(self.0.read_line(&mut head).await, Ok(1..)) {
                    return None;
                }
            }
            let head = head.to_ascii_lowercase();
            let length = head.split("content-length: ").nth(1);
            let length = length.map_or(0, |rest| rest.lines().next().unwrap().parse().unwrap());
            let mut body = vec![0; length];
            self.0.read_exact(&mut body).await.ok()?;
            let status = head.split(' ').nth(1).unwrap().parse().unwrap();
            Some((status, head, String::from_utf8(body).unwrap()))
        };
        tokio::time::timeout(TEST_TIMEOUT, exchange).await.unwrap()
    }

    pub(crate) async fn request(&mut self, request: &str, body: &str) -> (u16, String) {
        self.send(request, body.as_bytes()).await;
        let (status, _, body) = self.read_response().await.unwrap();
        (status, body)
    }
}
