//! Accepts HTTP/2 clients that put a scheme in the authority, as in `:authority: http://db:2379`.
//!
//! `etcdctl --endpoints=http://…` does this for single-endpoint requests, and Go servers accept it.
//! RFC 9113 (8.3.1) forbids it, and `h2` resets the stream. In HPACK's Huffman code, `http-@` has
//! the same length as `http://` and is valid userinfo, so the bytes can be replaced in the stream
//! without parsing frames.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, ReadBuf};

/// HPACK prefix for a literal with incremental indexing whose name is `:authority`.
const NAME: u8 = 0x41;
/// HPACK flag on a string length that marks Huffman coding.
const HUFFMAN: u8 = 0x80;
/// The HPACK Huffman code of `http://`, without the last of its 41 bits, which shares a byte with
/// the host name.
const WITH_SCHEME: [u8; 5] = [0x9d, 0x29, 0xae, 0xe3, 0x0c];
/// Huffman code of `http-@`.
const WITH_USER: [u8; 5] = [0x9d, 0x29, 0xad, 0x6f, 0xfd];

/// A reader that replaces `http://` with `http-@` in HTTP/2 `:authority` headers.
pub(super) struct LenientReader<R>(pub(super) R);

impl<R: AsyncRead + Unpin> AsyncRead for LenientReader<R> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buf.filled().len();
        let read = Pin::new(&mut self.0).poll_read(cx, buf);
        replace_scheme(&mut buf.filled_mut()[before..]);
        read
    }
}

/// Replaces `http://` with `http-@` in the `:authority` headers in `bytes`. Assumes that a request
/// head arrives in a single read, since clients write it at once.
fn replace_scheme(bytes: &mut [u8]) {
    let mut from = 0;
    while let Some(at) = bytes[from..].iter().position(|byte| *byte == NAME) {
        from += at + 1;
        if let [length, scheme @ ..] = &mut bytes[from..]
            && *length & HUFFMAN != 0
            && let Some(scheme) = scheme.first_chunk_mut()
            && *scheme == WITH_SCHEME
        {
            *scheme = WITH_USER;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scheme_is_replaced_only_in_authority() {
        let with =
            |name: u8, rest: [u8; 5]| [&[0x45, name, 0x90], &rest[..], &[0x04, 0x4e]].concat();
        for (name, after) in [(NAME, WITH_USER), (0x42, WITH_SCHEME)] {
            let mut bytes = with(name, WITH_SCHEME);
            replace_scheme(&mut bytes);
            assert_eq!(bytes, with(name, after));
        }
        let mut cut = with(NAME, WITH_SCHEME)[..6].to_vec();
        replace_scheme(&mut cut);
        assert_eq!(cut, with(NAME, WITH_SCHEME)[..6]);
    }
}
