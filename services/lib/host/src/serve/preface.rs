//! Detects a client's HTTP version from its first bytes (RFC 9113, 3.4) without consuming them.
//!
//! hyper-util's own detection has no timeout.

use std::io::{self, Cursor};

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};

use super::authority::LenientReader;
use crate::net::TcpStream;

/// The HTTP/2 client connection preface.
const PREFACE: &[u8; 24] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// Reads until the HTTP version is known. Returns true for HTTP/2, and a stream that replays the
/// bytes read. A stream that ends early is treated as HTTP/1, whose parser reports the error.
pub(super) async fn detect_http2(
    mut stream: TcpStream,
) -> io::Result<(bool, impl AsyncRead + AsyncWrite + Unpin)> {
    let mut seen = Vec::with_capacity(PREFACE.len());
    while seen.len() < PREFACE.len() && PREFACE.starts_with(&seen) {
        if stream.read_buf(&mut seen).await? == 0 {
            break;
        }
    }
    let is_http2 = seen.starts_with(PREFACE);
    let (reader, writer) = tokio::io::split(stream);
    let stream = tokio::io::join(Cursor::new(seen).chain(LenientReader(reader)), writer);
    Ok((is_http2, stream))
}
