//! Asymmetric partitions: one-way and partial.

use std::time::Duration;

use squall_engine::Link;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, sleep, timeout};

use super::common::{CLIENT, SERVER, connect, cut, echo, host, ping, run_client};

#[test]
fn one_way_partition_drops_syn_ack() {
    let (error, accepted) = run_client(1, async |host, control| {
        control.set_link(SERVER, CLIENT, cut());
        let healer = control.clone();
        tokio::spawn(async move {
            sleep(Duration::from_millis(2_500)).await;
            healer.set_link(SERVER, CLIENT, Link::default());
        });
        let early = timeout(Duration::from_secs(2), connect(&host)).await.is_err();
        let start = Instant::now();
        let mut stream = connect(&host).await.unwrap();
        ping(&mut stream).await.unwrap();
        (early, start.elapsed())
    });
    assert!(error, "connect must not complete without the SYN-ACK");
    // The second connect starts at 2 s. The SYN-ACK at 2 s is dropped; the one at 3 s is delivered.
    assert!((1_000..1_100).contains(&accepted.as_millis()), "{accepted:?}");
}

#[test]
fn one_way_partition_delivers_request_and_drops_response() {
    let (delivered, healed) = run_client(1, async |host, control| {
        let mut stream = connect(&host).await.unwrap();
        ping(&mut stream).await.unwrap();
        control.set_link(SERVER, CLIENT, cut());
        sleep(Duration::from_millis(1)).await;
        let start = Instant::now();
        stream.write_all(b"y").await.unwrap();
        let silent = timeout(Duration::from_secs(1), stream.read_u8()).await.is_err();
        control.set_link(SERVER, CLIENT, Link::default());
        let answer = stream.read_u8().await.unwrap();
        (silent && answer == b'y', start.elapsed())
    });
    assert!(delivered);
    // The server received the byte and retransmits its response after 0.2, 0.4, 0.8 and 1.7 s.
    assert!((1_600..1_800).contains(&healed.as_millis()), "{healed:?}");
}

#[test]
fn partial_partition_keeps_third_host_reachable() {
    // The client and the third host can both reach the server, but not each other.
    let (to_middle, to_each_other) = run_client(1, async |here, control| {
        let third = host(&control, "third", 4);
        control.start(third, |host, shutdown| Box::pin(echo(host, shutdown)));
        for (from, to) in [(CLIENT, third), (third, CLIENT)] {
            control.set_link(from, to, cut());
        }
        let bridge =
            control.exec(third, |host| Box::pin(async move { connect(&host).await.is_ok() }));
        let across = here.net.connect("10.0.0.4:80".parse().unwrap());
        let across = timeout(Duration::from_secs(30), across).await.is_ok();
        (connect(&here).await.is_ok() && bridge.await.unwrap(), across)
    });
    assert!(to_middle);
    assert!(!to_each_other);
}
