//! The columns of the syscall table.

use super::rule::{Action, Condition, Mode, Rule};
use crate::processes::ThreadId;
use crate::sandbox::{STOP_NS, Sandbox, SyscallResult};
use crate::tracee::Syscall;

/// The properties of one syscall.
#[derive(Clone, Copy)]
pub(crate) struct SyscallRow {
    pub(crate) name: &'static str,
    /// The number on x86-64 and on arm64, where the syscall exists.
    pub(super) numbers: [Option<usize>; 2],
    pub(crate) support: Support,
    /// The first rule that applies determines the action. If none does, the syscall is allowed.
    pub(super) rules: &'static [Rule],
    /// Runs if the syscall is intercepted.
    pub(super) handler: fn(&mut Sandbox, ThreadId, &Syscall) -> SyscallResult,
    /// Indices of the integer arguments, which traces show. The others are pointers, whose values
    /// depend on irrelevant details such as path lengths.
    pub(super) traced: &'static [usize],
    /// Virtual time charged if the syscall is intercepted.
    pub(crate) cost_ns: u64,
    pub(crate) operation: Operation,
    /// The files that the operation applies to. The last one is its destination.
    pub(super) files: &'static [FileArgument],
    /// The condition under which a path that names a symlink refers to the symlink itself.
    no_follow: Option<Condition>,
    pub(super) buffers: Option<BufferLayout>,
    properties: &'static [Property],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Support {
    Full,
    /// Works, with this limitation.
    Partial(&'static str),
    /// Fails with ENOSYS as on an older kernel. It is not reported, because the C library makes the
    /// call routinely and falls back by itself.
    Absent,
    /// Fails, as it does under Docker's default seccomp profile.
    Denied,
    /// Fails with ENOSYS. Runtimes probe it routinely. It works in a container that does not have
    /// Docker's default seccomp profile. Holds the limitation and what to do.
    DeniedByDefault(&'static str),
    /// Fails with ENOSYS, although it works in Docker. Holds the limitation and what to do.
    Unsupported(&'static str),
}

/// The effect of a syscall, as far as disk faults, power loss, timestamps, failpoints and limits
/// depend on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation {
    Other,
    Open(OpenFlags),
    Write,
    Send,
    Truncate,
    Allocate,
    /// Creates a directory or a special file.
    Create,
    Link,
    Symlink,
    Remove,
    Rename,
    /// Changes the mode, the owner or an extended attribute.
    SetAttributes,
    SetTimes,
    Close,
    /// Makes the fd in the second argument a duplicate of the first.
    Duplicate,
    Sync(Condition),
    Lock(Condition),
    /// Creates a pipe or a Unix socket.
    CreateBuffer(Condition),
    /// Maps code or creates shared memory.
    Map,
}

/// Where the flags of an open are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OpenFlags {
    /// In the argument with this index.
    Argument(usize),
    /// At the address in the argument with this index.
    Pointer(usize),
    Fixed(i32),
}

/// The indices of the arguments that identify a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FileArgument {
    Fd(usize),
    /// A path that is relative to the working directory.
    Path(usize),
    /// A directory fd, and a path that is relative to it.
    At(usize, usize),
}

/// The form of the buffers that the second and third arguments describe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BufferLayout {
    Single,
    Iovecs,
    Msghdr,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Property {
    /// Restarted after a handler installed with `SA_RESTART` (signal(7)).
    Restarts,
    /// Typical of busy-waiting. Consecutive such syscalls take increasing virtual time.
    Idle,
    /// Sleeps in the kernel while the buffer of a socket, pipe or terminal is full.
    BlocksWhenFull,
    /// The fourth argument is a file offset, or -1 for the current one.
    HasOffset,
    /// Waits until all startup time that the thread has been charged has elapsed.
    EndsStartup,
    /// Checks several fds for events, as each iteration of an event loop does.
    Polls,
}

impl SyscallRow {
    /// Returns the action for a syscall, given the active modes.
    pub(crate) fn action(&self, call: &Syscall, is_active: impl Fn(Mode) -> bool) -> Action {
        let applies = |rule: &&Rule| rule.condition.holds(call) && rule.mode.is_none_or(&is_active);
        self.rules.iter().find(applies).map_or(Action::Allow, |rule| rule.action)
    }

    /// Returns true if a rule of `mode` applies to the syscall while that mode is active.
    pub(crate) fn has_rule(&self, mode: Mode, call: &Syscall) -> bool {
        self.rules.iter().any(|rule| rule.mode == Some(mode) && rule.condition.holds(call))
    }

    pub(crate) fn has(&self, property: Property) -> bool {
        self.properties.contains(&property)
    }

    pub(super) fn follows_symlink(&self, call: &Syscall) -> bool {
        !self.no_follow.is_some_and(|condition| condition.holds(call))
    }

    /// Returns the syscall's file, or its destination if it has two.
    pub(super) fn file(&self) -> Option<FileArgument> {
        self.files.last().copied()
    }

    pub(super) const fn new(support: Support, rules: &'static [Rule]) -> Self {
        Self {
            name: "?",
            numbers: [None; 2],
            support,
            rules,
            handler: |_, _, _| SyscallResult::PassThrough,
            traced: &[],
            cost_ns: STOP_NS,
            operation: Operation::Other,
            files: &[],
            no_follow: None,
            buffers: None,
            properties: &[],
        }
    }

    pub(super) const fn costs(self, cost_ns: u64) -> Self {
        Self { cost_ns, ..self }
    }

    pub(super) const fn partial(self, limitation: &'static str) -> Self {
        Self { support: Support::Partial(limitation), ..self }
    }

    pub(super) const fn does(self, operation: Operation) -> Self {
        Self { operation, ..self }
    }

    pub(super) const fn on(self, files: &'static [FileArgument]) -> Self {
        Self { files, ..self }
    }

    pub(super) const fn no_follow(self, condition: Condition) -> Self {
        Self { no_follow: Some(condition), ..self }
    }

    pub(super) const fn buffers(self, layout: BufferLayout) -> Self {
        Self { buffers: Some(layout), ..self }
    }

    pub(super) const fn with(self, properties: &'static [Property]) -> Self {
        Self { properties, ..self }
    }
}

impl FileArgument {
    /// Returns the fd of the file, or that of the directory at which its path starts.
    pub(super) fn fd(self, call: &Syscall) -> i32 {
        match self {
            Self::Fd(index) | Self::At(index, _) => call.int(index),
            Self::Path(_) => libc::AT_FDCWD,
        }
    }

    pub(super) fn path_index(self) -> Option<usize> {
        match self {
            Self::Fd(_) => None,
            Self::Path(index) | Self::At(_, index) => Some(index),
        }
    }

    /// Returns the address of the path.
    pub(super) fn path(self, call: &Syscall) -> Option<u64> {
        self.path_index().map(|index| call.args[index])
    }
}
