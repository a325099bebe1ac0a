//! The conditions under which a syscall stops or fails.

use crate::tracee::Syscall;

/// An action, and the conditions under which it applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Rule {
    pub(super) action: Action,
    pub(super) condition: Condition,
    /// The mode that must be active, if any.
    pub(super) mode: Option<Mode>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// The kernel executes the syscall without a stop.
    Allow,
    /// The syscall stops, but takes no virtual time, is not traced and does not switch threads.
    Observe,
    /// The syscall is a scheduling point: it is charged its cost, traced and passed to its handler.
    Intercept,
    /// The syscall fails with this errno, without a stop.
    Fail(i32),
}

/// A state of the sandbox in which more syscalls stop.
///
/// A seccomp filter cannot change, so it includes only the first. While one of the others is
/// active, the thread stops at the entry of every syscall.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    /// The CPU cannot trap `cpuid`, so code is patched when it is mapped.
    CodePatching,
    DiskFault,
    ProcessLimit,
    /// The syscall writes to an fd that has `O_SYNC` or `O_DSYNC`.
    SyncFd,
    /// The syscall writes to a UDP socket that has a pending error.
    UdpError,
    /// The syscall writes to a file, and the thread has recently opened one for writing.
    FileWrites,
}

/// A test of a syscall, with its description for the book.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Condition(pub(super) Test, pub(super) &'static str);

/// A test of the lower 32 bits of the argument with the given index, or of the call site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Test {
    Always,
    /// The argument contains any of these bits.
    HasAny(usize, u32),
    /// The argument, after applying the mask, is one of the values.
    OneOf(usize, u32, &'static [u32]),
    /// The argument is in this inclusive range.
    Between(usize, u32, u32),
    /// The code of the fast path made the syscall.
    FromFastPath,
}

pub(super) const ALWAYS: Condition = Condition(Test::Always, "");

impl Action {
    pub(super) const fn always(self) -> Rule {
        self.when(ALWAYS)
    }

    pub(super) const fn when(self, condition: Condition) -> Rule {
        Rule { action: self, condition, mode: None }
    }

    pub(super) const fn during(self, mode: Mode) -> Rule {
        self.always().during(mode)
    }
}

impl Rule {
    pub(super) const fn during(self, mode: Mode) -> Self {
        Self { mode: Some(mode), ..self }
    }
}

impl Mode {
    /// Returns true if the seccomp filter of a guest includes the rules of this mode.
    pub(crate) fn is_in_filter(self) -> bool {
        self == Self::CodePatching && crate::arch::patches_code()
    }
}

impl Condition {
    /// Evaluates the condition for a syscall that has stopped.
    pub(crate) fn holds(self, call: &Syscall) -> bool {
        let argument = |index: usize| call.args[index] as u32;
        match self.0 {
            Test::Always => true,
            Test::HasAny(index, bits) => argument(index) & bits != 0,
            Test::OneOf(index, mask, values) => values.contains(&(argument(index) & mask)),
            Test::Between(index, first, last) => (first..=last).contains(&argument(index)),
            Test::FromFastPath => false,
        }
    }
}

/// The condition that an argument contains any of these flags.
macro_rules! has {
    ($index:expr, $first:ident $(| $flag:ident)*) => {
        Condition(
            Test::HasAny($index, (libc::$first $(| libc::$flag)*) as u32),
            concat!("with `", stringify!($first), $("` or `", stringify!($flag),)* "`"),
        )
    };
}

/// The condition that an argument is one of these constants.
macro_rules! is {
    ($index:expr, $first:ident $(| $value:ident)*) => {
        Condition(
            Test::OneOf($index, !0, &[libc::$first as _ $(, libc::$value as _)*]),
            concat!("for `", stringify!($first), $("` or `", stringify!($value),)* "`"),
        )
    };
}

pub(super) use {has, is};
