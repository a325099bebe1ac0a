//! Redirects connections to a mounted Docker socket to the simulated Docker API.
//!
//! The socket file has no listener, and the local machine's socket is never mounted.

use std::ffi::OsStr;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use rustix::net::sockopt::socket_type;
use rustix::net::{SocketType, getpeername};

use crate::processes::ThreadId;
use crate::safe_open::GuestRoot;
use crate::sandbox::Sandbox;
use crate::sockets::SocketState;
use crate::tracee::{self, Syscall};

/// The address to which guests connect in place of the Docker socket. The platform must route it.
pub const DOCKER_API: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(127, 0, 0, 12), 2375);

/// If a `connect` call names the Docker socket, turns its Unix socket into an emulated TCP socket
/// that is connecting to [`DOCKER_API`], and returns true.
pub(super) fn redirect(sandbox: &mut Sandbox, thread: ThreadId, call: &Syscall) -> bool {
    if sandbox.config.docker_sockets.is_empty() || !is_docker_socket(sandbox, thread, call) {
        return false;
    }
    let Some(file) = sandbox.dup_guest_fd(thread, call.int(0)) else { return false };
    let sockets = &mut sandbox.sockets;
    // The call is repeated after it has blocked.
    sockets.find(&file).is_some()
        || (getpeername(&file).is_err()
            && socket_type(&file) == Ok(SocketType::STREAM)
            && sockets.add(&file, SocketState::New(None), false).is_ok()
            && sockets.find(&file).is_some_and(|id| sockets.connect(id, file, DOCKER_API).is_ok()))
}

fn is_docker_socket(sandbox: &Sandbox, thread: ThreadId, call: &Syscall) -> bool {
    let tid = sandbox.scheduler[thread].tid;
    // struct sockaddr_un: the family, then a path of up to 108 bytes.
    let address = tracee::read(tid, call.args[1], call.args[2].min(110) as usize);
    let Some(path) = address.strip_prefix(&(libc::AF_UNIX as u16).to_ne_bytes()) else {
        return false;
    };
    let path = path.split(|byte| *byte == 0).next().unwrap_or_default();
    let directory = std::fs::read_link(format!("/proc/{tid}/cwd")).unwrap_or_default();
    let path = directory.join(OsStr::from_bytes(path));
    let Ok(root) = GuestRoot::for_process(tid) else { return false };
    // A tmpfs or a volume can hide the socket file, so only its directory must exist.
    let resolve = |path: &Path| {
        let in_directory = || Some(root.real_path(path.parent()?).ok()?.join(path.file_name()?));
        root.real_path(path).ok().or_else(in_directory).unwrap_or_else(|| path.to_owned())
    };
    let path = resolve(&path);
    sandbox.config.docker_sockets.iter().any(|socket| resolve(socket) == path)
}
