//! Each service's `Date` header uses its own host's clock.
//!
//! hyper caches the header per thread, and all hosts run on one thread, so hyper's default could
//! return another host's time.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use squall_engine::{Config, Control, HostId, HostSpec, run};
use squall_fault::clock::ClockSkew;
use squall_host::launch::{Files, MountedFile};
use squall_host::{Host, ProcessSpec};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::sleep;

const PORT: u16 = 5_000;

fn host(control: &Control, last: u8) -> (HostId, SocketAddr) {
    let address = IpAddr::from([10, 0, 0, last]);
    let spec =
        HostSpec { name: format!("host{last}"), addresses: vec![address], ..HostSpec::default() };
    (control.add_host(spec), SocketAddr::new(address, PORT))
}

fn start(control: &Control, host: HostId, program: &str) {
    let conf = MountedFile {
        shown_as: "nginx.conf".into(),
        content: "events {} http { server { listen 5000; return 200 yes; } }".into(),
    };
    let urls = |flag| format!("--{flag}-client-urls=http://0.0.0.0:{PORT}");
    let launch = ProcessSpec {
        args: match program {
            "etcd" => vec![urls("listen"), urls("advertise")],
            _ => Vec::new(),
        },
        files: Files::mounted(BTreeMap::from([("/etc/nginx/nginx.conf".to_owned(), conf)])),
        ..ProcessSpec::default()
    };
    let loaded = (squall_service::programs()[program].load)(&launch).unwrap();
    control.start(host, move |host, shutdown| loaded.start(host, shutdown));
}

async fn date(host: &Host, server: SocketAddr) -> String {
    let mut stream = host.net.connect(server).await.unwrap();
    let request = b"GET /health HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n";
    stream.write_all(request).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    let dates: Vec<&str> =
        answer.lines().filter(|line| line.to_ascii_lowercase().starts_with("date: ")).collect();
    assert_eq!(dates.len(), 1, "{answer}");
    dates[0]["date: ".len()..].to_owned()
}

/// Returns the `Date` headers of `program` on a host with a correct clock, on a host that is one
/// day behind, and on the first host again.
fn dates(program: &'static str) -> Vec<String> {
    let outcome = run(Config::default(), async move |control: Control| {
        let (right, right_address) = host(&control, 1);
        let (behind, behind_address) = host(&control, 2);
        let (client, _) = host(&control, 3);
        let day = ClockSkew { offset_ns: -86_400_000_000_000, drift_ppm: 0.0 };
        control.set_clock(behind, day);
        start(&control, right, program);
        start(&control, behind, program);
        control.start(client, |_, shutdown| {
            Box::pin(async move {
                shutdown.requested().await;
                Ok(())
            })
        });
        let asking = control.exec(client, move |host| {
            Box::pin(async move {
                sleep(Duration::from_secs(10)).await;
                let mut dates = Vec::new();
                for server in [right_address, behind_address, right_address] {
                    dates.push(date(&host, server).await);
                }
                dates
            })
        });
        asking.await.unwrap()
    });
    outcome.unwrap().value
}

#[test]
fn date_header_uses_clock_of_responding_host() {
    let expected = [
        "Wed, 01 Jan 2025 00:00:10 GMT",
        "Tue, 31 Dec 2024 00:00:10 GMT",
        "Wed, 01 Jan 2025 00:00:10 GMT",
    ];
    for program in ["users-api", "nginx", "etcd"] {
        assert_eq!(dates(program), expected, "{program}");
    }
}
