//! The peer protocol: length-prefixed frames over TCP.
//!
//! The format is specific to the emulator (etcd uses protobuf over HTTP streams), so real etcd
//! members cannot join. Out of scope: TLS, compression.

use std::io;

use bytes::{Buf, BytesMut};
use prost::Message;
use tokio::io::{AsyncRead, AsyncReadExt};

use super::membership::Membership;

/// Peer protocol version. Members reject peers with a different version.
pub(super) const VERSION: u32 = 1;

/// Maximum frame size. A Raft message holds about 1 MiB, or a single larger entry; snapshots are
/// sent in chunks.
const FRAME_BYTES_MAX: usize = 64 << 20;

#[derive(Clone, PartialEq, Message)]
pub(super) struct Frame {
    #[prost(oneof = "FrameBody", tags = "1, 2, 3, 4, 5, 6, 7, 8, 9")]
    pub(super) body: Option<FrameBody>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub(super) enum FrameBody {
    /// The first frame of a connection.
    #[prost(message, tag = "1")]
    Hello(PeerHello),
    #[prost(message, tag = "2")]
    Welcome(PeerWelcome),
    /// Rejects a `Hello`. The connection is then closed.
    #[prost(message, tag = "3")]
    Refused(PeerRefused),
    #[prost(bytes, tag = "4")]
    Raft(Vec<u8>),
    /// A chunk of a Raft snapshot message.
    #[prost(message, tag = "5")]
    Part(SnapshotPart),
    /// A liveness probe. The peer replies with a `Pong` that has the same number.
    #[prost(uint64, tag = "6")]
    Ping(u64),
    #[prost(uint64, tag = "7")]
    Pong(u64),
    #[prost(message, tag = "8")]
    Request(ForwardedRequest),
    #[prost(message, tag = "9")]
    Reply(ForwardedReply),
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct PeerHello {
    #[prost(uint32, tag = "1")]
    pub(super) version: u32,
    /// The sender's cluster ID, or 0 to request only the member list.
    #[prost(uint64, tag = "2")]
    pub(super) cluster_id: u64,
    #[prost(uint64, tag = "3")]
    pub(super) from: u64,
    #[prost(uint64, tag = "4")]
    pub(super) to: u64,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct PeerWelcome {
    /// The member list, if it was requested.
    #[prost(message, optional, tag = "1")]
    pub(super) members: Option<Membership>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct PeerRefused {
    #[prost(string, tag = "1")]
    pub(super) why: String,
    /// Whether the connecting member was removed from the cluster.
    #[prost(bool, tag = "2")]
    pub(super) is_removed: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct SnapshotPart {
    #[prost(bytes = "vec", tag = "1")]
    pub(super) bytes: Vec<u8>,
    #[prost(bool, tag = "2")]
    pub(super) is_last: bool,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub(super) struct ForwardedRequest {
    #[prost(uint64, tag = "1")]
    pub(super) id: u64,
    #[prost(enumeration = "LeaderQuestionTopic", tag = "2")]
    pub(super) topic: i32,
    #[prost(uint64, tag = "3")]
    pub(super) subject: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub(super) enum LeaderQuestionTopic {
    Renew = 0,
    LeaseTime = 1,
    Promote = 2,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct ForwardedReply {
    #[prost(uint64, tag = "1")]
    pub(super) id: u64,
    #[prost(string, optional, tag = "2")]
    pub(super) refusal: Option<String>,
    #[prost(int64, optional, tag = "3")]
    pub(super) granted_s: Option<i64>,
    #[prost(int64, tag = "4")]
    pub(super) left_s: i64,
}

/// Encodes a frame and appends it to `bytes`.
pub(super) fn push(bytes: &mut Vec<u8>, body: FrameBody) {
    let frame = Frame { body: Some(body) };
    let length = frame.encoded_len() as u32;
    bytes.extend_from_slice(&length.to_be_bytes());
    bytes.extend(frame.encode_to_vec());
}

#[derive(Default)]
pub(super) struct FrameReader(BytesMut);

impl FrameReader {
    /// Reads the next frame. Cancel safe. Fails on end of stream (`UnexpectedEof`) and on a
    /// malformed frame.
    pub(super) async fn next(
        &mut self,
        stream: &mut (impl AsyncRead + Unpin),
    ) -> io::Result<FrameBody> {
        loop {
            if let Some(body) = self.parse()? {
                return Ok(body);
            }
            if stream.read_buf(&mut self.0).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }

    fn parse(&mut self) -> io::Result<Option<FrameBody>> {
        let invalid = |why: String| io::Error::new(io::ErrorKind::InvalidData, why);
        let Some(length) = self.0.first_chunk::<4>() else {
            return Ok(None);
        };
        let length = u32::from_be_bytes(*length) as usize;
        if length > FRAME_BYTES_MAX {
            return Err(invalid(format!("invalid frame length: {length} bytes")));
        }
        if self.0.len() < 4 + length {
            return Ok(None);
        }
        self.0.advance(4);
        let frame = Frame::decode(self.0.split_to(length));
        let frame = frame.map_err(|error| invalid(error.to_string()))?;
        let body = frame.body;
        body.map(Some).ok_or_else(|| invalid("unknown frame type".to_owned()))
    }
}
