//! Tests programs on turmoil hosts: sockets, files, emulators and configuration errors.
#![allow(clippy::unwrap_used)]

use std::io::ErrorKind;
use std::time::Duration;

use bytes::Bytes;
use squall_clients::postgres::Session;
use squall_host::{Diagnostic, Host, ProcessSpec, Program, ProgramInfo};
use squall_turmoil::{HostProgram, net};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use turmoil::{Builder, IpVersion, Sim};

fn simulation(version: IpVersion) -> Sim<'static> {
    Builder::new().rng_seed(7).ip_version(version).build()
}

/// Runs a TCP and UDP echo server.
async fn echo() -> turmoil::Result {
    let mut listener = net().listen("[::]:7".parse()?)?;
    let udp = net().udp("0.0.0.0:7".parse()?)?;
    tokio::spawn(async move {
        let mut buf = [0; 16];
        loop {
            let (length, from) = udp.recv_from(&mut buf).await.unwrap();
            udp.send_to(&buf[..length], from).await.unwrap();
        }
    });
    loop {
        let (mut stream, _) = listener.accept().await?;
        let mut word = [0; 5];
        stream.read_exact(&mut word).await?;
        stream.write_all(&word).await?;
    }
}

#[test]
fn tcp_udp_and_dns_work_over_the_turmoil_network() {
    for version in [IpVersion::V4, IpVersion::V6] {
        let mut sim = simulation(version);
        sim.host("echo", echo);
        sim.client("client", async {
            for word in [b"first", b"again"] {
                let mut stream = net().connect_name("echo", 7).await?;
                stream.write_all(word).await?;
                let mut answer = Vec::new();
                stream.read_to_end(&mut answer).await?;
                assert_eq!(answer, word);
            }
            let address = net().resolve("echo").await?[0];
            let udp = net().udp("0.0.0.0:0".parse()?)?;
            udp.send_to(b"datagram", (address, 7).into()).await?;
            let mut buf = [0; 16];
            let (length, from) = udp.recv_from(&mut buf).await?;
            assert_eq!((&buf[..length], from.ip()), (&b"datagram"[..], address));

            let unknown = net().connect_name("ech", 7).await.unwrap_err();
            assert_eq!(unknown.kind(), ErrorKind::NotFound);
            let closed = net().connect_name("echo", 8).await.unwrap_err();
            assert_eq!(closed.kind(), ErrorKind::ConnectionRefused);
            Ok(())
        });
        sim.run().unwrap();
    }
}

#[test]
fn nginx_emulator_proxies_a_request_inside_a_turmoil_simulation() {
    let file =
        "events {} http { server { listen 80; location / { proxy_pass http://shop:8000; } } }";
    let nginx = HostProgram::new(squall_nginx::load).file("/etc/nginx/nginx.conf", file);
    let mut sim = simulation(IpVersion::V4);
    sim.host("shop", || async {
        let mut listener = net().listen("0.0.0.0:8000".parse()?)?;
        loop {
            let (mut stream, _) = listener.accept().await?;
            let _ = stream.read(&mut [0; 1024]).await?;
            let answer = b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello";
            stream.write_all(answer).await?;
        }
    });
    sim.host("web", nginx.software());
    sim.client("client", async {
        let mut stream = turmoil::net::TcpStream::connect("web:80").await?;
        stream.write_all(b"GET / HTTP/1.0\r\n\r\n").await?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await?;
        assert!(answer.starts_with("HTTP/1.1 200 OK") && answer.ends_with("hello"));
        Ok(())
    });
    sim.run().unwrap();
}

#[test]
fn postgres_emulator_answers_a_query_inside_a_turmoil_simulation() {
    let postgres = HostProgram::new(squall_postgres::load).env("POSTGRES_PASSWORD", "secret");
    let mut sim = simulation(IpVersion::V4);
    sim.host("db", postgres.software());
    sim.client("client", async {
        tokio::time::sleep(Duration::from_secs(3)).await; // initdb
        let login = "user=postgres password=secret".parse()?;
        let session = Session::open(&net(), "db", 5432, &login).await?;
        assert_eq!(session.query_one("SELECT 1 + 1", &[]).await?.get::<_, i32>(0), 2);
        Ok(())
    });
    sim.run().unwrap();
}

/// On each start, appends one synced and one unsynced entry to a log.
async fn log(host: Host) -> std::io::Result<()> {
    host.disk.append("/log", Bytes::from("started\n")).await?;
    host.disk.sync("/log").await?;
    host.disk.append("/log", Bytes::from("not synced")).await?;
    let log = host.disk.read("/log").await?;
    assert!(log.starts_with(b"# mounted\nstarted\n"));
    let starts = log.windows(7).filter(|word| word == b"started");
    tokio::time::sleep(Duration::from_millis(10)).await;
    match starts.count() {
        // Exit on the third start.
        3.. => Err(std::io::Error::other("the log was kept")),
        _ => std::future::pending().await,
    }
}

#[test]
fn synced_data_survives_restarts() {
    let load = |_: &ProcessSpec| Ok(Program::new(ProgramInfo::default(), |host, _| log(host)));
    let mut sim = simulation(IpVersion::V4);
    let logger = HostProgram::new(load).file("/log", "# mounted\n");
    sim.host("logger", logger.software());
    for _ in 0..2 {
        for _ in 0..20 {
            sim.step().unwrap();
        }
        sim.crash("logger");
        sim.bounce("logger");
    }
    let ended = (0..20).find_map(|_| sim.step().err());
    assert_eq!(ended.unwrap().to_string(), "the log was kept");
}

#[test]
fn configuration_error_fails_simulation_with_location() {
    let nginx =
        HostProgram::new(squall_nginx::load).file("/etc/nginx/nginx.conf", "events {}\nhtpp {}\n");
    let mut sim = simulation(IpVersion::V4);
    sim.host("web", nginx.software());
    let error = sim.step().unwrap_err().to_string();
    assert!(error.contains("/etc/nginx/nginx.conf:2"), "{error}");

    let refuse = |_: &ProcessSpec| Err(Diagnostic::new("no port").into());
    sim.host("other", HostProgram::new(refuse).software());
    let error = sim.step().unwrap_err().to_string();
    assert!(error.contains("no port"), "{error}");
}
