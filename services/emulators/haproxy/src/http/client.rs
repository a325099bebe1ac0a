//! The state of an HTTP client connection, and writing responses to it.

use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use http::Method;
use http::header::{CONNECTION, CONTENT_LENGTH, HeaderValue};
use squall_host::Shutdown;
use squall_http1::{BufferedStream, HeaderCase, LinkPool, MessageError, ResponseHead, put_headers};

use crate::accounting::ClientPeer;
use crate::config::responses::BufferedResponse;
use crate::frontend::{Frontend, HaproxyProcess};

/// The duration used when a timeout is not configured.
pub(super) const FOREVER: Duration = Duration::MAX;

pub(super) struct ClientSession {
    pub(super) process: Arc<HaproxyProcess>,
    pub(super) frontend: Arc<Frontend>,
    pub(super) peer: ClientPeer,
    pub(super) wire: BufferedStream,
    /// Idle server connections that are private to this client (`http-reuse never`).
    pub(super) private_pool: LinkPool,
    pub(super) shutdown: Shutdown,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AfterRequest {
    Request,
    End,
    /// Close the connection after draining it, because the client may still be sending.
    EndWhileSending,
}

impl ClientSession {
    /// Writes a response that HAProxy generated itself.
    pub(super) async fn write_response(
        &mut self,
        answer: &BufferedResponse,
        method: &Method,
        keeps: bool,
    ) -> Result<(), MessageError> {
        let mut head = answer.head.clone();
        let length = HeaderValue::from(answer.body.len());
        head.headers.insert(CONTENT_LENGTH, length);
        if !keeps {
            let close = HeaderValue::from_static("close");
            head.headers.insert(CONNECTION, close);
        }
        let out = &mut self.wire.unsent;
        put_head(&head, out);
        if method != Method::HEAD {
            out.extend_from_slice(&answer.body);
        }
        let timeout = self.frontend.config.timeouts.client;
        self.wire.flush(timeout.unwrap_or(FOREVER)).await
    }
}

/// Serializes a response head with lowercase header names, as HAProxy does.
pub(super) fn put_head(head: &ResponseHead, out: &mut BytesMut) {
    let line = write!(out, "{:?} {:03} {}\r\n", head.version, head.status, head.reason);
    line.expect("writing to a buffer cannot fail");
    put_headers(&head.headers, HeaderCase::None, out);
}
