//! How the right to write is taken from a process, and given back.
//!
//! Only a process itself can change it. One of its threads runs a loop of ours for that, which takes one stop however many
//! mappings there are.
#![allow(unsafe_code)]

use crate::clock;
use crate::machine::GuestProcess;
use crate::proc::{self, Mapping};
use crate::tracee::{self, Registers};

pub(super) const PAGE: u64 = 4096;
/// Most libraries have less that can be written, and nothing of it is for threads of the program.
const LIBRARY_MIN: u64 = 64 << 10;
/// So many changes fit behind the loop.
const CHANGES_MAX: usize = 128;

// Calls mprotect(2) for each of `r12` changes that stand behind it.
core::arch::global_asm!(
    r"
.globl squall_guest_protect
squall_guest_protect:
    lea rbx, [rip + squall_guest_protect + 64]
2:  mov rdi, [rbx]
    mov rsi, [rbx + 8]
    mov rdx, [rbx + 16]
    mov eax, 10
    syscall
    add rbx, 24
    dec r12
    jnz 2b
    int3
    .org squall_guest_protect + 64
"
);

unsafe extern "C" {
    safe static squall_guest_protect: [u8; 64];
}

/// Memory to which a process cannot write now.
pub(super) struct TakenMemory {
    /// All memory of the process as it was before. Only a call can change it.
    mappings: Vec<Mapping>,
    ranges: Vec<MemoryRange>,
    /// A page of it that is open until another one is opened.
    lent: Option<MemoryRange>,
}

/// Memory to which a process may write as a rule.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct MemoryRange {
    start: u64,
    end: u64,
    /// Its other rights.
    rights: i32,
}

impl TakenMemory {
    /// Takes all that threads may share, but for the stack of this one, which stands still. `None` if that cannot be done now.
    pub(super) fn take(process: &GuestProcess, tid: i32) -> Option<Self> {
        // The kernel forgets the handler of a signal that it must send to a thread which does not want it (force_sig_info_to_task,
        // kernel/signal.c), and the JVM lives by its handler of SIGSEGV.
        let blocked = tracee::blocked_signals(tid).ok()?;
        let is_unwanted = |signal: i32| {
            blocked >> (signal - 1) & 1 == 1
                || process.actions[signal as usize].0 == libc::SIG_IGN as u64
        };
        if is_unwanted(libc::SIGSEGV) || is_unwanted(libc::SIGTRAP) {
            return None;
        }
        let stack = tracee::registers(tid).ok()?.rsp;
        let mappings = proc::mappings(process.pid);
        let has_room = mappings.iter().any(|one| (one.start..one.end).contains(&clock::SPARE));
        let ranges = shared(&mappings, stack);
        if !has_room || ranges.is_empty() {
            return None;
        }
        protect_undisturbed(tid, ranges.iter().map(MemoryRange::closed));
        Some(Self { mappings, ranges, lent: None })
    }

    /// Whether an instruction of the process is in the C library.
    pub(super) fn is_in_libc(&self, at: u64) -> bool {
        let code = self.mappings.iter().find(|one| (one.start..one.end).contains(&at));
        code.is_some_and(|code| {
            ["/libc.", "/libc-", "/libpthread", "/ld-"].iter().any(|name| code.path.contains(name))
        })
    }

    /// The page of an address, if it is among this.
    pub(super) fn page(&self, address: u64) -> Option<MemoryRange> {
        let range = self.ranges.iter().find(|range| (range.start..range.end).contains(&address))?;
        let start = address / PAGE * PAGE;
        Some(MemoryRange { start, end: start + PAGE, ..*range })
    }

    /// Gives a page back, and takes the one that was lent.
    pub(super) fn open(&mut self, tid: i32, page: MemoryRange) {
        let lent = self.lent.take();
        protect(tid, lent.iter().map(MemoryRange::closed).chain([page.opened()]));
    }

    /// The same until the next one is opened.
    pub(super) fn lend(&mut self, tid: i32, page: MemoryRange) {
        self.open(tid, page);
        self.lent = Some(page);
    }

    /// Takes the page that was lent, if there is one.
    pub(super) fn close_lent(&mut self, tid: i32) {
        protect(tid, self.lent.take().iter().map(MemoryRange::closed));
    }

    pub(super) fn give_back(self, tid: i32) {
        protect_undisturbed(tid, self.ranges.iter().map(MemoryRange::opened));
    }
}

impl MemoryRange {
    /// Whether a stack that ends here lies in it.
    pub(super) fn is_stack(self, pointer: u64) -> bool {
        (self.start..=self.end).contains(&pointer)
    }

    pub(super) fn close(self, tid: i32) {
        protect(tid, [self.closed()]);
    }

    /// The arguments of mprotect(2).
    fn closed(&self) -> [u64; 3] {
        [self.start, self.end - self.start, self.rights as u64]
    }

    fn opened(&self) -> [u64; 3] {
        Self { rights: self.rights | libc::PROT_WRITE, ..*self }.closed()
    }
}

fn shared(mappings: &[Mapping], stack: u64) -> Vec<MemoryRange> {
    let mut of_library = 0;
    let is_wanted = |one: &&Mapping| {
        // What a library has comes in two parts.
        let is_of_library =
            one.path.contains(".so") || one.path.is_empty() && one.start == of_library;
        if is_of_library {
            of_library = one.end;
        }
        let is_large = one.end - one.start >= LIBRARY_MIN;
        one.rights.starts_with("rw")
            && (is_large || !is_of_library)
            && !one.path.starts_with("/dev/")
            && !(one.start..one.end).contains(&stack)
    };
    let range = |one: &Mapping| MemoryRange {
        start: one.start,
        end: one.end,
        rights: libc::PROT_READ | if one.rights.contains('x') { libc::PROT_EXEC } else { 0 },
    };
    mappings.iter().filter(is_wanted).map(range).collect()
}

/// For a thread that stands anywhere: signals may wait for it, and it may be about to get one.
fn protect_undisturbed(tid: i32, changes: impl IntoIterator<Item = [u64; 3]>) {
    let _ = tracee::keeping_signals(tid, || protect(tid, changes)); // it fails if the thread has been killed
}

/// For a thread that was computing just now, so that no signal waits for it.
fn protect(tid: i32, changes: impl IntoIterator<Item = [u64; 3]>) {
    for some in Vec::from_iter(changes).chunks(CHANGES_MAX) {
        let words = some.as_flattened().iter().copied();
        let bytes = squall_guest_protect.into_iter().chain(words.flat_map(u64::to_le_bytes));
        tracee::write(tid, clock::SPARE, &bytes.collect::<Vec<u8>>());
        let at = |before| Registers { rip: clock::SPARE, r12: some.len() as u64, ..before };
        let _ = tracee::run_aside(tid, at); // a thread that has been killed needs no memory
    }
}
