//! Bounds the data in a guest's pipes and Unix sockets, which is not part of any process's memory.
//!
//! Listing all fds is slow, so it happens only after the guest has created many such buffers.

use std::collections::BTreeSet;
use std::fs;

use rustix::process::{PidfdGetfdFlags, pidfd_getfd};

use super::{Sandbox, ThreadId};

/// Minimum number of buffers that are created between two checks.
pub(super) const BUFFERS_PER_CHECK: usize = 64;
/// Maximum total capacity, which bounds what a guest can queue after the last check.
const CAPACITY_MAX_BYTES: u64 = 2 << 30;
const PIPE_BYTES: u64 = 1 << 20;
const SOCKET_BYTES: u64 = 256 << 10;
/// Less queued data than this is ignored, so that memory usage is rarely measured.
const IGNORED_BYTES: u64 = 4 << 20;

impl Sandbox {
    /// Counts a buffer that the thread is about to create, and kills its process if the existing
    /// ones exceed a limit.
    pub(super) fn count_kernel_buffer(&mut self, thread: ThreadId) {
        self.buffers_until_check -= 1;
        if self.buffers_until_check > 0 {
            return;
        }
        let (mut seen, mut fd_count) = (BTreeSet::new(), 0);
        let (mut queued_bytes, mut capacity_bytes) = (0, 0);
        for process in &self.processes {
            let Some(pidfd) = &process.pidfd else { continue };
            let entries = fs::read_dir(format!("/proc/{}/fd", process.pid));
            for entry in entries.into_iter().flatten().flatten() {
                fd_count += 1;
                let link = fs::read_link(entry.path()).unwrap_or_default();
                let size_bytes = match link.to_str().and_then(|link| link.split_once(":[")) {
                    Some(("pipe", _)) => PIPE_BYTES,
                    Some(("socket", _)) => SOCKET_BYTES,
                    _ => continue,
                };
                if seen.insert(link)
                    && let Ok(fd) = entry.file_name().to_string_lossy().parse()
                    && let Ok(file) = pidfd_getfd(pidfd, fd, PidfdGetfdFlags::empty())
                    && self.sockets.find(&file).is_none()
                {
                    queued_bytes += rustix::io::ioctl_fionread(&file).unwrap_or(0);
                    capacity_bytes += size_bytes;
                }
            }
        }
        self.buffers_until_check = BUFFERS_PER_CHECK.max(fd_count / 8);
        let process = self.threads[thread].process;
        if queued_bytes > IGNORED_BYTES && self.exceeds_memory_limit(queued_bytes) {
            self.oom_kill(process);
        } else if capacity_bytes > CAPACITY_MAX_BYTES {
            self.host.out.report_unsupported(
                "more than 2,048 open pipes or 8,192 open Unix sockets in one container; use fewer",
            );
            self.oom_kill(process);
        }
    }
}
