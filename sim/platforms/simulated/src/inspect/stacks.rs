//! Converts the stacks of a guest process to their form in the record.

use squall_guest::{NativeFrame, StackUnwinder, StoppedProcess};
use squall_record::dump::{ProcessStacks, StackFrame, ThreadStack};

use super::guests::language_runtime;

/// Unwinds the threads of a process.
pub(super) fn unwind(process: &StoppedProcess) -> ProcessStacks {
    let mut unwinder = StackUnwinder::new(process);
    let frame = |NativeFrame { function, file, address }| StackFrame { function, file, address };
    let threads = process.threads.iter().map(|thread| ThreadStack {
        tid: thread.inner_tid,
        name: thread.name.clone(),
        frames: unwinder.unwind(thread).into_iter().map(frame).collect(),
    });
    ProcessStacks {
        pid: process.inner_pid,
        program: process.name.clone(),
        runtime: language_runtime(process),
        threads: threads.collect(),
    }
}
