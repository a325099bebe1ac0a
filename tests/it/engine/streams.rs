//! Property test: TCP delivers all bytes in order under any combination of link faults.
//!
//! Loss is kept too low to exhaust `tcp_retries2`. The server never exits, because an orphaned
//! socket is dropped silently after 8 retries, as on Linux, and a client that only reads would then
//! block forever.

use std::net::IpAddr;
use std::time::Duration;

use proptest::prelude::*;
use squall_engine::{Config, Control, HostSpec, Link, run};
use squall_fault::link::{
    GilbertElliott, JitterDistribution, LinkRate, PacketProbability, PacketReorder,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// Maximum packet loss rate. At this rate, a round trip fails with probability at most 0.28, and
/// sixteen consecutive round trips fail with probability about 1e-9.
const LOSS_MAX: f64 = 0.12;

#[derive(Clone, Debug)]
struct Case {
    seed: u64,
    link: Link,
    /// The time (ms) at which the link's MTU changes, and the new MTU.
    narrowed: (u64, u16),
    /// The length of each write in bytes, and the pause after it in milliseconds.
    writes: Vec<(usize, u64)>,
    read_size: usize,
}

fn loss() -> impl Strategy<Value = (PacketProbability, Option<GilbertElliott>)> {
    let random = (0.0..LOSS_MAX, 0.0..0.5_f64).prop_map(|(probability, correlation)| {
        (PacketProbability { probability, correlation }, None)
    });
    // Keep bursts short: the state changes per packet, not over time, so all sixteen attempts of a
    // single segment could fall into one long burst.
    let bursts = (0.0..0.05_f64, 0.2..0.9_f64).prop_map(|(to_bad, loss_when_bad)| {
        let model = GilbertElliott { to_bad, to_good: 0.6, loss_when_bad, loss_when_good: 0.0 };
        (PacketProbability::NEVER, Some(model))
    });
    prop_oneof![Just((PacketProbability::NEVER, None)), random, bursts]
}

fn rate() -> impl Strategy<Value = Option<LinkRate>> {
    let rate = (20_000_u64..2_000_000, 1_600_u64..20_000, 10_000_u64..100_000);
    prop::option::of(rate.prop_map(|(bytes_per_second, burst_bytes, queue_bytes)| LinkRate {
        bytes_per_second,
        burst_bytes,
        queue_bytes,
    }))
}

/// Generates a link with all impairments combined.
fn link() -> impl Strategy<Value = Link> {
    let distribution = prop_oneof![
        Just(JitterDistribution::Above),
        Just(JitterDistribution::Uniform),
        Just(JitterDistribution::Normal),
        Just(JitterDistribution::Pareto),
        Just(JitterDistribution::ParetoNormal),
    ];
    let delay = (1_u64..20_000, 0_u64..5_000, distribution, 0.0..0.9_f64);
    let disorder = (0.0..0.1_f64, 0.0..0.03_f64, 0.0..0.2_f64, 0_u32..6);
    (loss(), delay, disorder, rate(), 300_u16..1_600).prop_map(
        |(loss, (latency, jitter, distribution, jitter_correlation), disorder, rate, mtu)| {
            let (loss, burst_loss) = loss;
            let (duplicate, corrupt, reorder, gap) = disorder;
            Link {
                is_cut: false,
                latency: Duration::from_micros(latency),
                jitter: Duration::from_micros(jitter),
                distribution,
                jitter_correlation,
                loss,
                burst_loss,
                duplicate: PacketProbability::independent(duplicate),
                corrupt: PacketProbability::independent(corrupt),
                reorder: PacketReorder { chance: PacketProbability::independent(reorder), gap },
                rate,
                mtu,
            }
        },
    )
}

fn case() -> impl Strategy<Value = Case> {
    let length = prop_oneof![1_usize..500, 1_usize..20_000];
    let writes = prop::collection::vec((length, 0_u64..40), 1..40);
    let narrowed = (0_u64..300, 300_u16..1_500);
    let case = (any::<u64>(), link(), narrowed, writes, 1_usize..9_000);
    case.prop_map(|(seed, link, narrowed, writes, read_size)| Case {
        seed,
        link,
        narrowed,
        writes,
        read_size,
    })
}

/// Sends data through an echo server and returns the bytes sent and the bytes received.
fn echo_transfer(case: &Case) -> (Vec<u8>, Vec<u8>) {
    let config = Config { seed: case.seed, link: case.link, ..Config::default() };
    let case = case.clone();
    let root_task = async move |control: Control| {
        let add = |last| {
            let addresses = vec![IpAddr::from([10, 0, 0, last])];
            control.add_host(HostSpec {
                name: format!("host{last}"),
                addresses,
                nameservers: vec![],
                ..HostSpec::default()
            })
        };
        let server = add(1);
        let client = add(2);

        let handle = control.clone();
        tokio::spawn(async move {
            let (after_ms, mtu) = case.narrowed;
            tokio::time::sleep(Duration::from_millis(after_ms)).await;
            let link = Link { mtu, ..case.link };
            handle.set_link(server, client, link);
            handle.set_link(client, server, link);
        });

        control.start(server, |host, _| {
            Box::pin(async move {
                let mut listener = host.net.listen("0.0.0.0:80".parse()?)?;
                let (stream, _) = listener.accept().await?;
                let (mut reader, mut writer) = tokio::io::split(stream);
                tokio::io::copy(&mut reader, &mut writer).await?;
                writer.shutdown().await?;
                std::future::pending().await
            })
        });

        control.start(client, |_, shutdown| {
            Box::pin(async move {
                shutdown.requested().await;
                Ok(())
            })
        });
        let talk = control.exec(client, move |host| {
            Box::pin(async move {
                let stream = host.net.connect("10.0.0.1:80".parse().unwrap()).await.unwrap();
                let (mut reader, mut writer) = tokio::io::split(stream);
                let sent: Vec<u8> = (0..case.writes.iter().map(|(length, _)| length).sum())
                    .map(|n: usize| (n % 251) as u8)
                    .collect();
                let data = sent.clone();

                tokio::spawn(async move {
                    let mut rest = &data[..];
                    for (length, rest_ms) in case.writes {
                        let (now, later) = rest.split_at(length);
                        writer.write_all(now).await.unwrap();
                        rest = later;
                        tokio::time::sleep(Duration::from_millis(rest_ms)).await;
                    }
                    writer.shutdown().await.unwrap();
                });

                let mut received = Vec::new();
                let mut buf = vec![0; case.read_size];
                while let length @ 1.. = reader.read(&mut buf).await.unwrap() {
                    received.extend_from_slice(&buf[..length]);
                }
                (sent, received)
            })
        });
        talk.await.unwrap()
    };
    run(config, root_task).unwrap().value
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(128) })]

    #[test]
    fn tcp_delivers_all_bytes_in_order(case in case()) {
        let (sent, received) = echo_transfer(&case);
        prop_assert!(sent == received, "{} bytes sent, {} received", sent.len(), received.len());
    }
}
