//! The state of a thread before a series of single steps.
//!
//! A page is copied before the first instruction that may write to it, so the cost does not depend
//! on the size of the process.

use std::collections::BTreeMap;

use super::{StepAbort, registers};
use crate::tracee::{self, Registers};
use crate::{arch, sys};

pub(super) struct Snapshot {
    pub(super) registers: Registers,
    /// The original contents by address. An unreadable page is empty.
    pages: BTreeMap<u64, Vec<u8>>,
}

impl Snapshot {
    pub(super) fn new(tid: i32) -> Result<Self, StepAbort> {
        Ok(Self { registers: registers(tid)?, pages: BTreeMap::new() })
    }

    /// Copies the pages that the next instruction may change. Fails if they are unknown.
    pub(super) fn prepare_step(&mut self, tid: i32, regs: &Registers) -> Result<(), StepAbort> {
        let page_bytes = sys::page_bytes();
        for range in arch::written_ranges(tid, regs).ok_or(StepAbort::NoLoop)? {
            for page in range.start / page_bytes..range.end.div_ceil(page_bytes) {
                let read = |start: &u64| tracee::read(tid, *start, page_bytes as usize);
                self.pages.entry(page * page_bytes).or_insert_with_key(read);
            }
        }
        Ok(())
    }

    /// Returns the address and the old value of each memory word that has changed.
    pub(super) fn changed_words(&self, tid: i32) -> impl Iterator<Item = (u64, u32)> {
        self.pages.iter().flat_map(move |(start, old)| {
            let new = tracee::read(tid, *start, old.len());
            if new == *old {
                return Vec::new();
            }
            let words =
                old.as_chunks().0.iter().zip(new.as_chunks::<4>().0).zip((*start..).step_by(4));
            let changed = words.filter(|((old, new), _)| old != new);
            changed.map(|((old, _), address)| (address, u32::from_le_bytes(*old))).collect()
        })
    }

    pub(super) fn restore(&self, tid: i32) {
        for (address, old) in self.changed_words(tid) {
            tracee::write(tid, address, &old.to_le_bytes());
        }
        tracee::set_registers(tid, &self.registers);
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::proc;

    /// Single-steps a shell, and compares all its writable memory after each instruction.
    #[test]
    #[needs(GUESTS)]
    fn written_ranges_include_every_write_of_a_real_program() {
        let script = "echo; while :; do n=$((n + 1)) text=$n$PATH$PATH$PATH; done";
        let mut shell = Command::new("sh");
        shell.env_clear().env("GLIBC_TUNABLES", "glibc.pthread.rseq=0"); // the kernel writes its area
        let mut child =
            shell.args(["-c", script]).stdout(std::process::Stdio::piped()).spawn().unwrap();
        std::io::Read::read_exact(child.stdout.as_mut().unwrap(), &mut [0]).unwrap();
        let tid = child.id() as i32;
        tracee::seize(tid).unwrap();
        tracee::interrupt(tid);
        let mut mappings = proc::mappings(tid);
        mappings.retain(|mapping| mapping.permissions.starts_with("rw"));
        let read = |it: &proc::Mapping| tracee::read(tid, it.start, (it.end - it.start) as usize);
        let mut memory = Vec::from_iter(mappings.iter().map(read));
        let mut checked_writes = 0;
        let miss = (0..3_000).find_map(|_| {
            let regs = tracee::registers(tid).unwrap();
            let ranges =
                arch::written_ranges(tid, &regs).filter(|_| arch::can_single_step(tid, &regs));
            tracee::single_step(tid);
            let mut old = std::mem::replace(&mut memory, mappings.iter().map(read).collect());
            let ranges = ranges?;
            checked_writes += u32::from(old != memory);
            for range in ranges {
                for ((it, old), new) in mappings.iter().zip(&mut old).zip(&memory) {
                    let [start, end] = [range.start, range.end]
                        .map(|address| (address.clamp(it.start, it.end) - it.start) as usize);
                    old[start..end].copy_from_slice(&new[start..end]);
                }
            }
            (old != memory).then(|| tracee::read(tid, regs.pc(), 15))
        });
        let _ = (child.kill(), child.wait());
        assert_eq!(miss, None, "{miss:02x?}");
        assert!(checked_writes > 0);
    }
}
