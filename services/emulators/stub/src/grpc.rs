//! The gRPC health protocol (grpc/grpc, `doc/health-checking.md`). The two-byte response is encoded
//! by hand.

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue};
use http_body_util::{BodyExt, Full};

pub(crate) const HEALTH: &str = "/grpc.health.v1.Health/Check";

/// A gRPC frame: uncompressed, length 2, field 1 set to 1 (SERVING).
const SERVING: &[u8] = &[0, 0, 0, 0, 2, 0x08, 0x01];

pub(crate) fn serving() -> Response {
    let mut trailers = HeaderMap::new();
    trailers.insert("grpc-status", HeaderValue::from_static("0"));
    let body = Full::new(Bytes::from_static(SERVING));
    let mut response = Response::new(Body::new(body.with_trailers(async { Some(Ok(trailers)) })));
    let grpc = HeaderValue::from_static("application/grpc");
    response.headers_mut().insert(CONTENT_TYPE, grpc);
    response
}
