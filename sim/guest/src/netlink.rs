//! Encoding of netlink(7) messages.

/// Size of `struct nlmsghdr`, in bytes.
pub(crate) const HEADER: usize = 16;

pub(crate) fn message(kind: u16, flags: i32, (sequence, port): (u32, u32), body: &[u8]) -> Vec<u8> {
    let mut message = ((HEADER + body.len()) as u32).to_ne_bytes().to_vec();
    message.extend(kind.to_ne_bytes());
    message.extend((flags as u16).to_ne_bytes());
    message.extend(sequence.to_ne_bytes());
    message.extend(port.to_ne_bytes());
    message.extend(body);
    message
}

/// Encodes an rtnetlink(7) attribute (`struct rtattr`), with padding.
pub(crate) fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let mut bytes = (value.len() as u16 + 4).to_ne_bytes().to_vec();
    bytes.extend(kind.to_ne_bytes());
    bytes.extend(value);
    bytes.resize(bytes.len().next_multiple_of(4), 0);
    bytes
}
