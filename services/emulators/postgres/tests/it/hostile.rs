//! Tests clients that violate the protocol.

use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::support::{Server, start, value};

/// Sends bytes and reads until the server closes the connection.
async fn send_raw(server: &Server, bytes: &[u8]) -> Vec<u8> {
    let mut stream = server.stream().await;
    // The server may close the connection before it has read everything.
    let _ = stream.write_all(bytes).await;
    let mut answer = Vec::new();
    let read = tokio::time::timeout(Duration::from_secs(20), stream.read_to_end(&mut answer));
    let _ = read.await.expect("the server must end the connection");
    answer
}

fn startup() -> Vec<u8> {
    let body = b"\0\x03\0\0user\0postgres\0\0";
    let mut packet = (body.len() as u32 + 4).to_be_bytes().to_vec();
    packet.extend(body);
    packet
}

fn message(kind: u8, body: &[u8]) -> Vec<u8> {
    let mut packet = vec![kind];
    packet.extend((body.len() as u32 + 4).to_be_bytes());
    packet.extend(body);
    packet
}

fn has(answer: &[u8], text: &str) -> bool {
    answer.windows(text.len()).any(|window| window == text.as_bytes())
}

#[tokio::test]
async fn garbage_startup_packet_gets_protocol_error() {
    let server = start(&[]).await;
    for bytes in [
        b"GET / HTTP/1.1\r\nHost: x\r\n\r\n".as_slice(),
        &[0xff; 64],
        &[0, 0, 0, 4, 0, 0, 0, 0],
        b"\0\0\0\x0d\0\x03\0\0userx",
    ] {
        let answer = send_raw(&server, bytes).await;
        assert!(has(&answer, "C08P01"), "{bytes:?}: {answer:?}");
    }
    let old = send_raw(&server, b"\0\0\0\x09\0\x02\0\0\0").await;
    assert!(has(&old, "C0A000"), "{old:?}");
    assert_eq!(value(&server.connect().await, "SELECT 1").await, "1");
}

#[tokio::test]
async fn malformed_message_ends_only_its_session() {
    let server = start(&[]).await;
    let huge = [b"Q".as_slice(), &i32::MAX.to_be_bytes()].concat();
    let negative = [b"Q".as_slice(), &(-1i32).to_be_bytes()].concat();
    let bodies = [
        message(b'Z', b""),
        message(b'Q', b"no end"),
        message(b'P', b"x\0select 1\0\xff\xff"),
        message(b'B', b"\0\0\0\x01"),
        message(b'B', b"\0\0\0\0\xff\xff"),
        message(b'E', b"\0\0"),
        message(b'D', b"X\0"),
        message(b'S', b"too long"),
        message(b'F', b"\0\0\0\0"),
        huge,
        negative,
    ];
    for body in bodies {
        let answer = send_raw(&server, &[startup(), body.clone()].concat()).await;
        assert!(has(&answer, "C08P01"), "{body:?}: {answer:?}");
    }
    assert_eq!(value(&server.connect().await, "SELECT 1").await, "1");
}

#[tokio::test]
async fn invalid_utf8_is_rejected_and_session_continues() {
    let server = start(&[]).await;
    let bytes = [
        startup(),
        message(b'Q', b"SELECT '\xff'\0"),
        message(b'Q', b"SELECT 'alive'\0"),
        message(b'X', b""),
    ]
    .concat();
    let answer = send_raw(&server, &bytes).await;
    assert!(has(&answer, "C22021") && has(&answer, "alive"), "{answer:?}");
}

#[tokio::test]
async fn messages_after_error_are_skipped_until_sync() {
    let server = start(&[]).await;
    let bytes = [
        startup(),
        message(b'P', b"\0SELEC\0\0\0"),
        message(b'B', b"\0\0\0\0\0\0\0\0"),
        message(b'E', b"\0\0\0\0\0"),
        message(b'S', b""),
        message(b'P', b"\0SELECT 'after'\0\0\0"),
        message(b'B', b"\0\0\0\0\0\0\0\0"),
        message(b'E', b"\0\0\0\0\0"),
        message(b'S', b""),
        message(b'X', b""),
    ]
    .concat();
    let answer = send_raw(&server, &bytes).await;
    assert!(
        has(&answer, "C42601") && !has(&answer, "C34000") && !has(&answer, "C26000"),
        "{answer:?}"
    );
    assert!(has(&answer, "after"), "{answer:?}");
}

#[tokio::test]
async fn silent_client_hits_authentication_timeout() {
    let server = start(&[
        "-c",
        "authentication_timeout=1s",
        "-c",
        "max_connections=2",
        "-c",
        "superuser_reserved_connections=0",
    ])
    .await;
    let mut silent = Vec::new();
    for _ in 0..2 {
        silent.push(server.stream().await);
    }
    for mut stream in silent {
        let mut answer = Vec::new();
        let read = tokio::time::timeout(Duration::from_secs(20), stream.read_to_end(&mut answer));
        let _ = read.await.expect("the server must end the connection");
    }
    for _ in 0..500 {
        if server.try_connect("postgres", "", "postgres").await.is_ok() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("the connection slots were not released");
}

#[tokio::test]
async fn messages_sent_byte_by_byte_are_handled() {
    let server = start(&[]).await;
    let mut stream = server.stream().await;
    for byte in [startup(), message(b'Q', b"SELECT 'slow'\0"), message(b'X', b"")].concat() {
        stream.write_all(&[byte]).await.unwrap();
        tokio::task::yield_now().await;
    }
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).await.unwrap();
    assert!(has(&answer, "slow"), "{answer:?}");
}

#[tokio::test]
async fn random_messages_do_not_crash_server() {
    let server = start(&[]).await;
    // Use a fixed-seed xorshift generator, so that failures are reproducible.
    let mut state = 0x9e37_79b9_7f4a_7c15u64;
    let mut next = || {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state
    };
    for round in 0..60 {
        let mut bytes = if round % 2 == 0 { startup() } else { Vec::new() };
        for _ in 0..next() % 200 {
            let kind = b"QPBCDEHSXpdcf"[(next() % 13) as usize];
            let body: Vec<u8> = (0..next() % 40).map(|_| next() as u8).collect();
            bytes.extend(message(kind, &body));
        }
        let mut stream = server.stream().await;
        let _ = stream.write_all(&bytes).await;
        let _ = stream.shutdown().await;
        let mut answer = Vec::new();
        let read = tokio::time::timeout(Duration::from_secs(20), stream.read_to_end(&mut answer));
        let _ = read.await.expect("the server must end the connection");
    }
    assert_eq!(value(&server.connect().await, "SELECT 1").await, "1");
}
