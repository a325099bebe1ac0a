//! Socket syscalls that involve network addresses, connection state or socket options.

use std::os::fd::{AsFd, OwnedFd};

use rustix::event::epoll::EventFlags;
use rustix::fs::FileType;

use super::buffers::SyscallBuffers;
use super::time::block_unless_expired;
use super::wait::{self, is_nonblocking, timeout_ns};
use super::{address, docker_socket};
use crate::poller::is_ready;
use crate::proc;
use crate::processes::ThreadId;
use crate::sandbox::{HandlerResult, Sandbox, SyscallResult, fail};
use crate::scheduler::wait::ThreadWait;
use crate::sockets::options::OptionValues;
use crate::sockets::{GuestSocket, ReconnectBehavior, SocketId, SocketState, interface};
use crate::sys::probe_socket::ProbeSocket;
use crate::tracee::{self, Syscall};

/// Returns the open(2) flags of a guest fd, including `O_CLOEXEC`.
fn file_flags(sandbox: &Sandbox, thread: ThreadId, descriptor: u64) -> u64 {
    let about = proc::fdinfo(sandbox.process(thread).pid, descriptor);
    let flags = proc::field(&about, "flags:");
    flags.map_or(0, |flags| u64::from_str_radix(flags, 8).unwrap_or(0))
}

/// Looks up the emulated socket behind the syscall's fd. For any other fd, the syscall passes
/// through to the kernel.
fn emulated_socket(
    sandbox: &Sandbox,
    thread: ThreadId,
    call: &Syscall,
) -> Result<(SocketId, OwnedFd), SyscallResult> {
    let file = sandbox.dup_guest_fd(thread, call.int(0)).ok_or(SyscallResult::PassThrough)?;
    let id = sandbox.sockets.find(&file).ok_or(SyscallResult::PassThrough)?;
    Ok((id, file))
}

pub(super) fn socket(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    const KIND: u64 = 0xf;
    let is_netlink = call.int(0) == libc::AF_NETLINK;
    match call.int(0) {
        libc::AF_INET | libc::AF_INET6 => {}
        libc::AF_NETLINK if call.int(2) == libc::NETLINK_ROUTE => {}
        // Other netlink protocols would expose the real kernel's state. `ss` falls back to
        // /proc/net/tcp.
        libc::AF_NETLINK => return fail(libc::EPROTONOSUPPORT),
        libc::AF_UNIX => return SyscallResult::PassThrough,
        _ => return fail(libc::EAFNOSUPPORT),
    }
    let (kind, state) = match call.int(1) & KIND as i32 {
        _ if is_netlink => {
            let port = sandbox.sockets.route_port(sandbox.process(thread).inner_pid);
            (libc::SOCK_SEQPACKET, SocketState::Route(port))
        }
        libc::SOCK_STREAM => (libc::SOCK_STREAM, SocketState::New(None)),
        libc::SOCK_DGRAM => (libc::SOCK_SEQPACKET, SocketState::udp()),
        _ => return fail(libc::EPERM),
    };
    replace_with_unix_socket(sandbox, thread, kind as u64 | (call.args[1] & !KIND));
    let is_ipv6 = call.int(0) == libc::AF_INET6;
    SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, result| {
        let file = sandbox.dup_guest_fd(thread, result as i32)?;
        // If pairing fails, the socket behaves as if the network were down.
        let _ = sandbox.sockets.add(&file, state, is_ipv6);
        None
    }))
}

/// Replaces the thread's pending syscall with `socket(AF_UNIX, kind, 0)`.
fn replace_with_unix_socket(sandbox: &Sandbox, thread: ThreadId, kind: u64) {
    let socket = Syscall::new(libc::SYS_socket, [libc::AF_UNIX as u64, kind]);
    sandbox.scheduler.modify_syscall(thread, |call| *call = socket);
}

pub(super) fn bind(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    let (socket, file) = emulated_socket(sandbox, thread, call)?;
    let place = (call.args[1], call.args[2]);
    if let Some(SocketState::Route(port)) = sandbox.sockets.get(socket).map(|own| &mut own.state) {
        // struct sockaddr_nl: `nl_pid` follows the family. If it is 0, the socket keeps its port
        // ID.
        let asked = tracee::read_u32(sandbox.scheduler[thread].tid, place.0 + 4);
        *port = asked.filter(|asked| *asked != 0).unwrap_or(*port);
        return Ok(SyscallResult::Return(0));
    }
    let address = match address::read(sandbox.scheduler[thread].tid, place) {
        Err(libc::ENETUNREACH) => Err(libc::EADDRNOTAVAIL),
        address => address,
    };
    let bound = sandbox.sockets.bind(socket, &file, address.map_err(fail)?);
    bound.map(|()| SyscallResult::Return(0)).map_err(fail)
}

pub(super) fn listen(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    let (socket, file) = emulated_socket(sandbox, thread, call)?;
    let listens = sandbox.sockets.listen(socket, &file, call.args[1] as u32);
    listens.map_err(fail)?;
    sandbox.on_listen(thread);
    Ok(SyscallResult::Return(0))
}

/// Handles `shutdown`: passes it through if the socket is connected or listening, and returns
/// ENOTCONN otherwise.
pub(super) fn shutdown(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    let (id, _) = emulated_socket(sandbox, thread, call)?;
    let socket = sandbox.sockets.get(id).ok_or(SyscallResult::PassThrough)?;
    let is_open = match socket.state {
        SocketState::Listening { .. } | SocketState::Connecting { .. } => true,
        _ => socket.connected_to().is_some(),
    };
    Err(if is_open { SyscallResult::PassThrough } else { fail(libc::ENOTCONN) })
}

pub(super) fn connect(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    // A Unix socket never fails with EINPROGRESS, so the call blocks until it is connected.
    let is_unix = docker_socket::redirect(sandbox, thread, call);
    let (id, file) = emulated_socket(sandbox, thread, call)?;
    let may_wait = is_unix || !is_nonblocking(file.as_fd());
    let socket = sandbox.sockets.get(id).ok_or(SyscallResult::PassThrough)?;
    match &mut socket.state {
        SocketState::New(_) | SocketState::Udp { .. } => {
            let is_udp = socket.is_udp();
            // AF_UNSPEC disconnects a UDP socket.
            let place = (call.args[1], call.args[2]);
            let address = match address::read(sandbox.scheduler[thread].tid, place) {
                Err(libc::EAFNOSUPPORT) => {
                    socket.peer = None;
                    return Ok(SyscallResult::Return(0));
                }
                address => address.map_err(fail)?,
            };
            let theirs = file.try_clone().map_err(|_| fail(libc::EMFILE))?;
            let begun = sandbox.sockets.connect(id, theirs, address);
            begun.map_err(fail)?;
            if is_udp {
                return Ok(SyscallResult::Return(0));
            }
            if !may_wait {
                return Err(fail(libc::EINPROGRESS));
            }
        }
        SocketState::Route(_) => return Ok(SyscallResult::Return(0)),
        SocketState::Connecting { .. } if !may_wait => return Err(fail(libc::EALREADY)),
        SocketState::Connecting { .. } => {}
        // Report success once, to the blocked `connect` or the next one.
        SocketState::Open(exchange) if !exchange.is_connect_reported => {
            exchange.is_connect_reported = true;
            return Ok(SyscallResult::Return(0));
        }
        SocketState::Open(_)
        | SocketState::Listening { .. }
        | SocketState::Failed(ReconnectBehavior::AlreadyConnected) => {
            return Err(fail(libc::EISCONN));
        }
        // Report the error once, to the blocked `connect` or the next one.
        SocketState::Failed(again @ ReconnectBehavior::ReportError) => {
            *again = ReconnectBehavior::Retry;
            return Err(fail(match std::mem::take(&mut socket.errno) {
                0 => libc::ECONNABORTED,
                errno => errno,
            }));
        }
        SocketState::Failed(ReconnectBehavior::Retry) | SocketState::Closed => {
            let own = (socket.is_ipv6, socket.options.clone());
            return Ok(reconnect(sandbox, thread, call, own));
        }
    }
    let timeout_ns = timeout_ns(sandbox, &file, libc::SO_SNDTIMEO);
    let wait = ThreadWait {
        until_ns: timeout_ns.map(|ns| sandbox.scheduler.until_ns(&sandbox.clock, thread, ns)),
        files: vec![(file, EventFlags::OUT)],
        ..ThreadWait::default()
    };
    Ok(block_unless_expired(sandbox, wait, fail(libc::EINPROGRESS)))
}

/// Retries `connect` after a failure. TCP sockets allow this but Unix sockets do not, so the fd is
/// replaced with a new socket and the syscall is restarted.
fn reconnect(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    call: &Syscall,
    (is_ipv6, options): (bool, OptionValues),
) -> SyscallResult {
    let descriptor = call.args[0];
    let kept =
        file_flags(sandbox, thread, descriptor) & (libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC) as u64;
    replace_with_unix_socket(sandbox, thread, libc::SOCK_STREAM as u64 | kept);
    SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, result| {
        let new = u64::try_from(result).ok()?;
        let on_exec = kept & libc::SOCK_CLOEXEC as u64;
        sandbox.scheduler.inject_syscall(thread, libc::SYS_dup3, [new, descriptor, on_exec]);
        sandbox.scheduler.inject_syscall(thread, libc::SYS_close, [new]);
        let file = sandbox.dup_guest_fd(thread, descriptor as i32)?;
        let state = SocketState::New(None);
        sandbox.sockets.add(&file, state, is_ipv6).ok()?;
        let id = sandbox.sockets.find(&file)?;
        sandbox.sockets.get(id)?.options = options;
        Some(ThreadWait { until_ns: Some(0), needs_restart: true, ..ThreadWait::default() })
    }))
}

/// Returns true if the syscall reads from a TCP socket that is not connected.
pub(super) fn is_unconnected(sandbox: &mut Sandbox, id: SocketId, call: &Syscall) -> bool {
    let accepts = [libc::SYS_accept, libc::SYS_accept4].contains(&call.number);
    let is_unconnected = |socket: &mut GuestSocket| {
        use SocketState::{Failed, Listening, New};
        matches!(socket.state, New(_) | Listening { .. } | Failed(ReconnectBehavior::Retry))
    };
    !accepts && sandbox.sockets.get(id).is_some_and(is_unconnected)
}

/// Handles `recvmmsg` by reading one message. Returning fewer than requested is always allowed.
pub(super) fn recvmmsg(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    let [file, place, count, flags, ..] = call.args;
    if count == 0 {
        return SyscallResult::Return(0);
    }
    let flags = flags & !(libc::MSG_WAITFORONE as u64);
    let one = Syscall { number: libc::SYS_recvmsg, args: [file, place, flags, 0, 0, 0] };
    let after = match wait::read(sandbox, thread, &one).into() {
        SyscallResult::PassThrough => None,
        SyscallResult::PassThroughThen(after) => Some(after),
        step => return step,
    };
    sandbox.scheduler.modify_syscall(thread, |call| *call = one);
    SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, result| {
        if let Ok(length) = u32::try_from(result) {
            // struct mmsghdr: a 56-byte struct msghdr, then `msg_len`.
            let tid = sandbox.scheduler[thread].tid;
            tracee::write(tid, place + 56, &length.to_ne_bytes());
            sandbox.scheduler.set_result(thread, 1);
        }
        after.and_then(|after| after(sandbox, thread, result))
    }))
}

/// Returns the `MSG_*` flags of a receive syscall, or 0 if it has none.
pub(super) fn receive_flags(call: &Syscall) -> i32 {
    match call.number {
        libc::SYS_recvfrom => call.int(3),
        libc::SYS_recvmsg => call.int(2),
        _ => 0,
    }
}

/// Returns the address and address length arguments of a send or receive syscall.
fn address_args(tid: i32, call: &Syscall) -> (u64, u64) {
    match (call.number, call.args) {
        (libc::SYS_recvfrom | libc::SYS_sendto, [.., address, length]) => (address, length),
        (libc::SYS_recvmsg | libc::SYS_sendmsg, [_, at, ..]) => {
            (tracee::read_words::<1>(tid, at)[0], at + 8)
        }
        _ => (0, 0),
    }
}

/// Passes the syscall to the kernel without its address argument. TCP sockets ignore that argument,
/// but the underlying Unix socket would not.
fn without_address(sandbox: &Sandbox, thread: ThreadId, call: &Syscall) -> SyscallResult {
    let tid = sandbox.scheduler[thread].tid;
    let (address, length) = address_args(tid, call);
    if address == 0 {
        return SyscallResult::PassThrough;
    }
    let has_header = [libc::SYS_recvmsg, libc::SYS_sendmsg].contains(&call.number);
    let header = if has_header { call.args[1] } else { 0 };
    if has_header {
        tracee::write_words(tid, header, &[0])
    } else {
        sandbox.scheduler.modify_syscall(thread, |call| call.args[4] = 0)
    }
    let is_read = [libc::SYS_recvfrom, libc::SYS_recvmsg].contains(&call.number);
    SyscallResult::PassThroughThen(Box::new(move |_, _, result| {
        tracee::write_words(tid, header, &[address]);
        if is_read && result >= 0 {
            tracee::write(tid, length, &[0; 4]);
        }
        None
    }))
}

/// Handles a read or accept on an emulated socket that is readable or non-blocking.
pub(super) fn receive(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    call: &Syscall,
    id: SocketId,
    file: &OwnedFd,
) -> HandlerResult {
    let socket = sandbox.sockets.get(id).ok_or(SyscallResult::PassThrough)?;
    Ok(match &socket.state {
        SocketState::Listening { backlog, .. } if backlog.is_empty() => fail(libc::EAGAIN),
        SocketState::Listening { .. } => accept(sandbox, thread, call, id, file)?,
        SocketState::Route(_) => {
            let tid = sandbox.scheduler[thread].tid;
            let (address, length) = address_args(tid, call);
            SyscallResult::PassThroughThen(Box::new(move |_, _, result| {
                if result >= 0 {
                    address::write_netlink_address(tid, address, length, 0);
                }
                None
            }))
        }
        SocketState::Udp { .. } => {
            let tid = sandbox.scheduler[thread].tid;
            let (address, length) = address_args(tid, call);
            let is_ipv6 = socket.is_ipv6;
            let reports = if is_ipv6 {
                (libc::IPPROTO_IPV6, libc::IPV6_RECVPKTINFO)
            } else {
                (libc::IPPROTO_IP, libc::IP_PKTINFO)
            };
            let is_reported = call.number == libc::SYS_recvmsg && socket.options.is_set(reports);
            // Save the control buffer now: the kernel overwrites `msg_controllen` with 0.
            let header =
                is_reported.then(|| (call.args[1], tracee::read_words(tid, call.args[1] + 32)));
            let is_peek = receive_flags(call) & libc::MSG_PEEK != 0;
            SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, result| {
                let SocketState::Udp { senders, .. } = &mut sandbox.sockets.get(id)?.state else {
                    return None;
                };
                let from = match result {
                    ..0 => None,
                    _ if is_peek => senders.front().copied(),
                    _ => senders.pop_front(),
                };
                let (tid, from) = (sandbox.scheduler[thread].tid, from?);
                address::write(tid, address, length, (from, is_ipv6));
                if let Some(header) = header {
                    let own = sandbox.sockets.host_address;
                    address::write_pktinfo(tid, header, (*from.ip(), own), is_ipv6);
                }
                None
            }))
        }
        // At the end of a failed connection, report its error once. EPIPE is reported only to
        // writers.
        SocketState::Failed(_) if ![0, libc::EPIPE].contains(&socket.errno) && is_ready(file) => {
            let errno = std::mem::take(&mut socket.errno);
            if has_bytes(file) {
                socket.errno = errno;
                SyscallResult::PassThrough
            } else {
                fail(errno)
            }
        }
        _ => without_address(sandbox, thread, call),
    })
}

fn has_bytes(file: &OwnedFd) -> bool {
    rustix::io::ioctl_fionread(file).is_ok_and(|bytes| bytes > 0)
}

fn accept(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    call: &Syscall,
    listener: SocketId,
    file: &OwnedFd,
) -> HandlerResult {
    sandbox.on_accept(thread);
    let file = file.try_clone().map_err(|_| fail(libc::EMFILE))?;
    let flags = match call.number {
        libc::SYS_accept4 => call.args[3],
        _ => 0,
    };
    replace_with_unix_socket(sandbox, thread, libc::SOCK_STREAM as u64 | flags);
    let [_, address, length, ..] = call.args;
    Ok(SyscallResult::PassThroughThen(Box::new(move |sandbox, thread, result| {
        let theirs = sandbox.dup_guest_fd(thread, result as i32)?;
        let peer = sandbox.sockets.accept(listener, file.as_fd(), &theirs)?;
        address::write(sandbox.scheduler[thread].tid, address, length, peer);
        None
    })))
}

pub(super) fn sendto(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    let tid = sandbox.scheduler[thread].tid;
    let (id, _) = emulated_socket(sandbox, thread, call)?;
    let buffers = SyscallBuffers::from_syscall(tid, call).ok_or(SyscallResult::PassThrough)?;
    let socket = sandbox.sockets.get(id).ok_or(SyscallResult::PassThrough)?;
    if let SocketState::Route(_) = socket.state {
        return Ok(send_netlink_requests(sandbox, id, &buffers.read(tid, usize::MAX)));
    }
    if !socket.is_udp() {
        return Ok(without_address(sandbox, thread, call));
    }
    let to =
        address::read(tid, (call.args[4], call.args[5])).map_err(|_| SyscallResult::PassThrough)?;
    let bytes = buffers.read(tid, usize::MAX);
    let sent = sandbox.sockets.send_datagram(id, &bytes, to);
    sent.map(|()| SyscallResult::Return(bytes.len() as i64)).map_err(fail)
}

/// Handles netlink requests. As on Linux, the replies are queued before the syscall returns.
fn send_netlink_requests(sandbox: &mut Sandbox, id: SocketId, requests: &[u8]) -> SyscallResult {
    sandbox.sockets.handle_netlink_requests(id, requests);
    SyscallResult::Return(requests.len() as i64)
}

/// Handles `sendmsg` and `sendmmsg`. Datagrams with an address go directly to the simulated
/// network.
pub(super) fn sendmsg(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    let tid = sandbox.scheduler[thread].tid;
    let (id, _) = emulated_socket(sandbox, thread, call)?;
    let is_one = call.number == libc::SYS_sendmsg;
    let socket = sandbox.sockets.get(id).ok_or(SyscallResult::PassThrough)?;
    if let SocketState::Route(_) = socket.state
        && is_one
    {
        let requests = SyscallBuffers::from_msghdr(tid, call.args[1]).read(tid, usize::MAX);
        return Ok(send_netlink_requests(sandbox, id, &requests));
    }
    if !socket.is_udp() {
        return Ok(without_address(sandbox, thread, call));
    }
    let count = if is_one { 1 } else { call.args[2].min(1_024) };
    // struct mmsghdr: a 56-byte struct msghdr, then the number of bytes sent.
    let messages: Vec<u64> = (0..count).map(|index| call.args[1] + index * 64).collect();
    let address = |at: &u64| match tracee::read_words(tid, *at) {
        [0, _] => None,
        [name, length] => address::read(tid, (name, length & 0xffff_ffff)).ok(),
    };
    if messages.iter().all(|at| address(at).is_none()) {
        return Err(SyscallResult::PassThrough);
    }
    let mut sent = 0;
    for at in &messages {
        let bytes = SyscallBuffers::from_msghdr(tid, *at).read(tid, usize::MAX);
        let to = address(at).or(sandbox.sockets.get(id).and_then(|socket| socket.peer));
        let result =
            to.map_or(Err(libc::EDESTADDRREQ), |to| sandbox.sockets.send_datagram(id, &bytes, to));
        match result {
            Err(errno) if sent == 0 => return Err(fail(errno)),
            Err(_) => break,
            Ok(()) if is_one => return Ok(SyscallResult::Return(bytes.len() as i64)),
            Ok(()) => tracee::write(tid, at + 56, &(bytes.len() as u32).to_ne_bytes()),
        }
        sent += 1;
    }
    Ok(SyscallResult::Return(sent))
}

pub(super) fn getsockname(
    sandbox: &mut Sandbox,
    thread: ThreadId,
    call: &Syscall,
) -> HandlerResult {
    let (id, _) = emulated_socket(sandbox, thread, call)?;
    let socket = sandbox.sockets.get(id).ok_or(SyscallResult::PassThrough)?;
    if let SocketState::Route(port) = socket.state {
        let is_own = call.number == libc::SYS_getsockname;
        let (tid, port) = (sandbox.scheduler[thread].tid, if is_own { port } else { 0 });
        address::write_netlink_address(tid, call.args[1], call.args[2], port);
        return Ok(SyscallResult::Return(0));
    }
    let address = match call.number {
        libc::SYS_getsockname => Some(socket.local),
        _ => socket.connected_to(),
    };
    let address = address.ok_or_else(|| fail(libc::ENOTCONN))?;
    let (address, tid) = ((address, socket.is_ipv6), sandbox.scheduler[thread].tid);
    address::write(tid, call.args[1], call.args[2], address);
    Ok(SyscallResult::Return(0))
}

/// Handles network interface ioctls (netdevice(7)) on a socket of any type.
pub(super) fn ioctl(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    let file = sandbox.dup_guest_fd(thread, call.int(0)).ok_or(SyscallResult::PassThrough)?;
    if !rustix::fs::fstat(&file)
        .is_ok_and(|about| FileType::from_raw_mode(about.st_mode).is_socket())
    {
        return Err(SyscallResult::PassThrough);
    }
    let (tid, own) = (sandbox.scheduler[thread].tid, sandbox.sockets.host_address);
    let [_, request, place, ..] = call.args;
    if request != libc::SIOCGIFCONF {
        let asked = tracee::read(tid, place, interface::IFREQ_SIZE);
        let reported = interface::handle_ioctl(own, request, &asked).map_err(fail)?;
        tracee::write(tid, place, &reported);
        return Ok(SyscallResult::Return(0));
    }
    // struct ifconf: buffer length and pointer. A null pointer queries the required length.
    let [room, list] = tracee::read_words(tid, place);
    let all = interface::ifconf(own);
    let room = if list == 0 { all.len() } else { room as u32 as usize };
    let length = room.min(all.len()) / interface::IFREQ_SIZE * interface::IFREQ_SIZE;
    tracee::write(tid, list, &all[..length]);
    tracee::write(tid, place, &(length as u32).to_ne_bytes());
    Ok(SyscallResult::Return(0))
}

/// Socket options that join a multicast group (ip(7), ipv6(7)).
const MULTICAST_JOIN_OPTIONS: [(i32, i32); 4] = [
    (libc::IPPROTO_IP, libc::IP_ADD_MEMBERSHIP),
    (libc::IPPROTO_IP, libc::IP_ADD_SOURCE_MEMBERSHIP),
    (libc::IPPROTO_IP, MCAST_JOIN_GROUP),
    (libc::IPPROTO_IPV6, libc::IPV6_ADD_MEMBERSHIP),
];
const MCAST_JOIN_GROUP: i32 = 42;

pub(super) fn setsockopt(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    let (id, _) = emulated_socket(sandbox, thread, call)?;
    let name = (call.int(1), call.int(2));
    // The simulated network has no multicast.
    if MULTICAST_JOIN_OPTIONS.contains(&name) {
        return Err(fail(libc::ENODEV));
    }
    let tid = sandbox.scheduler[thread].tid;
    let [.., place, length, _] = call.args;
    let socket = sandbox.sockets.get(id).ok_or(SyscallResult::PassThrough)?;
    if let Some(sample) = ProbeSocket::new(socket.is_ipv6, socket.is_udp()) {
        let value = tracee::read(tid, place, length.min(4_096) as usize);
        sample.set(name, &value).map_err(fail)?;
    }
    socket.options.set(name, tracee::read_words(tid, place));
    if let SocketState::Open(exchange) = &mut socket.state {
        exchange.apply_options(&socket.options);
    }
    Ok(SyscallResult::Return(0))
}

pub(super) fn getsockopt(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> HandlerResult {
    let (id, _) = emulated_socket(sandbox, thread, call)?;
    let tid = sandbox.scheduler[thread].tid;
    let room = tracee::read_u32(tid, call.args[4]).unwrap_or(0) as usize;
    let socket = sandbox.sockets.get(id).ok_or(SyscallResult::PassThrough)?;
    let name = (call.int(1), call.int(2));
    let int = |value: i32| value.to_ne_bytes().to_vec();
    let value = match name {
        (libc::SOL_SOCKET, libc::SO_ERROR) => int(std::mem::take(&mut socket.errno)),
        (libc::SOL_SOCKET, libc::SO_ACCEPTCONN) => {
            int(matches!(socket.state, SocketState::Listening { .. }).into())
        }
        (libc::SOL_SOCKET, libc::SO_COOKIE) => id.to_ne_bytes().to_vec(),
        // The kernel does not have the connection, so start from the values of a new socket.
        (libc::IPPROTO_TCP, libc::TCP_INFO) => {
            let sample = ProbeSocket::new(socket.is_ipv6, socket.is_udp())
                .ok_or_else(|| fail(libc::ENOPROTOOPT))?;
            let mut about = sample.get(name, room).map_err(fail)?;
            if let Some(state) = about.first_mut() {
                *state = socket.kernel_state();
            }
            // Zero the four wall-clock times that start at `tcpi_last_data_sent`.
            if let Some(times) = about.get_mut(44..60) {
                times.fill(0);
            }
            about
        }
        _ => {
            let sample = ProbeSocket::new(socket.is_ipv6, socket.is_udp())
                .map(|sample| sample.get(name, room));
            let kernels = sample.unwrap_or_else(|| Ok(int(0))).map_err(fail)?;
            socket.options.stored_value(name).unwrap_or(kernels)
        }
    };
    let length = value.len().min(room);
    tracee::write(tid, call.args[3], &value[..length]);
    tracee::write(tid, call.args[4], &(length as u32).to_ne_bytes());
    Ok(SyscallResult::Return(0))
}
