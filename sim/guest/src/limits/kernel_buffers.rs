//! Bounds the data in a guest's pipes and Unix sockets, which is not part of any process's memory.
//!
//! Listing all fds is slow, so it happens only after the guest has created many such buffers.

use std::collections::BTreeSet;
use std::fs;

use super::Limits;
use crate::processes::Processes;
use crate::scheduler::Scheduler;
use crate::sockets::GuestSockets;

/// Minimum number of buffers that are created between two checks.
pub(super) const BUFFERS_PER_CHECK: usize = 64;
/// Maximum total capacity, which bounds what a guest can queue after the last check.
const CAPACITY_MAX_BYTES: u64 = 2 << 30;
const PIPE_BYTES: u64 = 1 << 20;
const SOCKET_BYTES: u64 = 256 << 10;
/// Less queued data than this is ignored, so that memory usage is rarely measured.
const IGNORED_BYTES: u64 = 4 << 20;

pub(crate) enum BufferExcess {
    Memory,
    Count,
}

impl Limits {
    /// Counts a buffer that is about to be created, and returns the limit that the existing ones
    /// exceed, if any.
    pub(crate) fn check_kernel_buffers<C>(
        &mut self,
        scheduler: &Scheduler<C>,
        processes: &Processes,
        sockets: &GuestSockets,
    ) -> Option<BufferExcess> {
        self.buffers_until_check -= 1;
        if self.buffers_until_check > 0 {
            return None;
        }
        let (mut seen, mut fd_count) = (BTreeSet::new(), 0);
        let (mut queued_bytes, mut capacity_bytes) = (0, 0);
        for process in processes.live() {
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
                    && let Some(file) = process.dup_fd(fd)
                    && sockets.find(&file).is_none()
                {
                    queued_bytes += rustix::io::ioctl_fionread(&file).unwrap_or(0);
                    capacity_bytes += size_bytes;
                }
            }
        }
        self.buffers_until_check = BUFFERS_PER_CHECK.max(fd_count / 8);

        if queued_bytes > IGNORED_BYTES
            && self.exceeds_memory_limit(scheduler, processes, queued_bytes)
        {
            return Some(BufferExcess::Memory);
        }
        (capacity_bytes > CAPACITY_MAX_BYTES).then_some(BufferExcess::Count)
    }
}
