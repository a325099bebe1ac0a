//! Creates processes that run lists of raw syscalls.
//!
//! As with posix_spawn(3), they share our address space until `execve`, so the cost does not grow
//! with the simulator's memory. They therefore make only raw syscalls and do not allocate.

use std::ffi::c_void;
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::RawFd;
use std::sync::atomic::{AtomicI32, AtomicUsize, Ordering::SeqCst};

use super::signal;
use crate::tracee::{self, RunUntil, ThreadStop};

/// A syscall. The kernel may read the memory that its arguments point to, but must not write it.
#[derive(Clone)]
pub struct Step {
    /// Description for the error message. `None` if the syscall is allowed to fail.
    pub what: Option<String>,
    pub number: i64,
    pub args: [u64; 6],
    /// Whether to replace the first argument with the fd most recently created by a step.
    pub uses_last_fd: bool,
}

/// An error from creating a process, or from one of its steps.
pub struct StepError {
    /// The description of the step, or `None` if no step failed.
    pub what: Option<String>,
    /// The syscall number of that step.
    pub number: Option<i64>,
    pub error: io::Error,
}

/// The traced process that [`spawn`] creates.
pub struct Child<'a> {
    /// The `CLONE_NEW*` flags of the namespaces to create.
    pub namespaces: i32,
    /// The child reads a byte from this fd before its first step, and exits if there is none.
    pub start_fd: RawFd,
    /// The last step that runs must be an `execve`. All signals are blocked at first.
    pub steps: &'a [Step],
}

/// Syscalls that return an fd which later steps can use.
const RETURNS_FD: [i64; 3] = [libc::SYS_socket, libc::SYS_openat, libc::SYS_open_tree];

const STACK_BYTES: usize = 64 << 10;

/// Runs steps in a helper process that shares our fd table, and waits for its exit.
pub fn run_in_helper(steps: &[Step]) -> Result<(), StepError> {
    let _fork_guard = crate::fork_lock::lock_for_fork();
    Task::new(steps, None).run_helper()
}

/// Runs `helper_steps` as [`run_in_helper`] does. The helper then creates `child` as our child,
/// with a copy of its fds: `setns` moves only future children into a PID namespace.
///
/// `start` gets the child's pid once it is traced, and must make its `start_fd` readable. Returns
/// that pid when the child is in its exec stop, which the next wait reports.
pub fn spawn(
    helper_steps: &[Step],
    child: &Child<'_>,
    start: impl FnOnce(i32) -> io::Result<()>,
) -> Result<i32, StepError> {
    let _fork_guard = crate::fork_lock::lock_for_fork();
    let _flags = AddressSpaceFlags::save();
    let mut task = Task::new(child.steps, None);
    task.start_fd = Some(child.start_fd);
    let helper = Task::new(helper_steps, Some((&task, child.namespaces)));
    let result = helper.run_helper();
    let guard = KillOnDrop(helper.child_pid.load(SeqCst));
    let pid = result.map(|()| guard.0)?;
    if pid == 0 {
        return Err(io::Error::other("the helper process was killed").into());
    }
    tracee::seize(pid).and_then(|()| start(pid))?;
    while !is_next_stop_exec(pid) {
        let stop = tracee::wait(pid, false);
        if let Some(ThreadStop::Exited { .. } | ThreadStop::Vanished) = stop {
            std::mem::forget(guard);
        } else if stop != Some(ThreadStop::Signal(libc::SIGSEGV)) {
            tracee::resume(pid, RunUntil::SeccompStop, 0);
            continue;
        }
        task.result()?;
        return Err(io::Error::other("the process was killed during its setup").into());
    }
    std::mem::forget(guard);
    Ok(pid)
}

/// Pads syscall arguments to six with zeros.
#[inline(always)]
pub fn pad_args<const N: usize>(prefix: [u64; N]) -> [u64; 6] {
    let mut args = [0; 6];
    args[..N].copy_from_slice(&prefix);
    args
}

impl From<io::Error> for StepError {
    fn from(error: io::Error) -> Self {
        Self { what: None, number: None, error }
    }
}

/// The memory of one process. It must not be dropped before that process exits or calls `execve`.
struct Task<'a> {
    steps: &'a [Step],
    start_fd: Option<RawFd>,
    /// The process to create after the steps, with its namespace flags.
    child: Option<(&'a Task<'a>, i32)>,
    child_pid: AtomicI32,
    /// The index of the current step. It is out of range while the child is created.
    index: AtomicUsize,
    errno: AtomicI32,
    stack_top: *mut c_void,
    _stack: Vec<u128>,
}

impl<'a> Task<'a> {
    fn new(steps: &'a [Step], child: Option<(&'a Task<'a>, i32)>) -> Self {
        let mut stack = Vec::<u128>::with_capacity(STACK_BYTES / size_of::<u128>());
        Self {
            steps,
            start_fd: None,
            child,
            child_pid: AtomicI32::new(0),
            index: AtomicUsize::new(0),
            errno: AtomicI32::new(0),
            stack_top: stack.as_mut_ptr().wrapping_byte_add(STACK_BYTES).cast(),
            _stack: stack,
        }
    }

    fn run_helper(&self) -> Result<(), StepError> {
        // Our signal handlers must not run in the helper or its child.
        let mask = set_signal_mask(u64::MAX);
        // SAFETY: with `CLONE_VFORK`, the call returns after the helper has stopped using `self`.
        let helper = unsafe { self.start(libc::CLONE_VFORK | libc::CLONE_FILES) };
        set_signal_mask(mask);
        let helper = helper?;
        tracee::next_stop(helper);
        self.result()
    }

    fn result(&self) -> Result<(), StepError> {
        let step = self.steps.get(self.index.load(SeqCst));
        let what = step.and_then(|step| step.what.clone());
        let number = step.map(|step| step.number);
        match self.errno.load(SeqCst) {
            0 => Ok(()),
            errno => Err(StepError { what, number, error: io::Error::from_raw_os_error(errno) }),
        }
    }

    /// Creates the process and returns its pid. `self` must outlive its use by that process.
    unsafe fn start(&self, flags: i32) -> io::Result<i32> {
        extern "C" fn main(task: *mut c_void) -> i32 {
            // SAFETY: the caller of `start` keeps the task alive.
            let task = unsafe { &*task.cast::<Task<'_>>() };
            task.errno.store(task.run().err().unwrap_or(0), SeqCst);
            127
        }
        let flags = flags | libc::CLONE_VM | libc::SIGCHLD;
        // SAFETY: the process has its own stack, and modifies only the task's atomics. A helper may
        // also set our thread's `errno`, while that thread is suspended.
        match unsafe { libc::clone(main, self.stack_top, flags, (&raw const *self) as *mut _) } {
            -1 => Err(io::Error::last_os_error()),
            pid => Ok(pid),
        }
    }

    /// Runs in the new process. Returns the errno of the first required step that fails.
    fn run(&self) -> Result<(), i32> {
        let mut byte = 0_u8;
        if let Some(fd) = self.start_fd
            // SAFETY: the pointer refers to one writable byte.
            && unsafe { raw_syscall(libc::SYS_read, [fd as u64, (&raw mut byte) as u64, 1]) } != 1
        {
            return Err(libc::EPIPE);
        }
        let mut last_fd = 0;
        for step in self.steps {
            let mut args = step.args;
            if step.uses_last_fd {
                args[0] = last_fd;
            }
            // SAFETY: steps do not write to memory.
            let result = unsafe { raw_syscall(step.number, args) };
            if result >= 0 && RETURNS_FD.contains(&step.number) {
                last_fd = result as u64;
            }
            if result < 0 && step.what.is_some() {
                return Err(-result as i32);
            }
            self.index.fetch_add(1, SeqCst);
        }
        if let Some((child, namespaces)) = self.child {
            // SAFETY: `spawn` keeps the child's task until it has been reaped or has called `execve`.
            let pid = unsafe { child.start(libc::CLONE_PARENT | namespaces) };
            let pid = pid.map_err(|error| error.raw_os_error().unwrap_or(libc::EIO))?;
            self.child_pid.store(pid, SeqCst);
        }
        Ok(())
    }
}

/// Kills and reaps the child with this pid, unless it is 0.
struct KillOnDrop(i32);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        if self.0 > 0 {
            signal::kill(self.0, libc::SIGKILL);
            while !matches!(
                tracee::next_stop(self.0),
                ThreadStop::Exited { .. } | ThreadStop::Vanished
            ) {}
        }
    }
}

/// Restores the prctl(2) flags that belong to an address space, which a child changes for us too:
/// `setuid` clears the dumpable flag, and guests run without transparent huge pages.
struct AddressSpaceFlags([(i32, i64); 2]);

impl AddressSpaceFlags {
    fn save() -> Self {
        // SAFETY: all arguments are integers.
        let get = |option: i32| unsafe { raw_syscall(libc::SYS_prctl, [option as u64]) };
        Self([
            (libc::PR_SET_DUMPABLE, get(libc::PR_GET_DUMPABLE)),
            (libc::PR_SET_THP_DISABLE, get(libc::PR_GET_THP_DISABLE) & 1),
        ])
    }
}

impl Drop for AddressSpaceFlags {
    fn drop(&mut self) {
        for (option, value) in self.0 {
            // SAFETY: all arguments are integers.
            unsafe { raw_syscall(libc::SYS_prctl, [option as u64, value as u64]) };
        }
    }
}

/// Waits for a tracee's next stop or exit without consuming it. Returns true for an exec stop.
fn is_next_stop_exec(pid: i32) -> bool {
    let flags = libc::WEXITED | libc::WSTOPPED | libc::WNOWAIT | libc::__WALL;
    let mut info = MaybeUninit::<libc::siginfo_t>::zeroed();
    let args = [libc::P_PID.into(), pid as u64, info.as_mut_ptr() as u64, flags as u64];
    // SAFETY: the pointer refers to a zeroed `siginfo_t`, which is plain data.
    unsafe {
        while raw_syscall(libc::SYS_waitid, args) == -i64::from(libc::EINTR) {}
        info.assume_init().si_status() >> 8 == libc::PTRACE_EVENT_EXEC
    }
}

/// Sets this thread's signal mask and returns the previous one.
fn set_signal_mask(mask: u64) -> u64 {
    let mut previous = 0_u64;
    let args = [libc::SIG_SETMASK as u64, (&raw const mask) as u64, (&raw mut previous) as u64, 8];
    // SAFETY: both pointers refer to signal sets of the kernel's size.
    unsafe { raw_syscall(libc::SYS_rt_sigprocmask, args) };
    previous
}

/// Makes a syscall without going through libc. Returns the result or `-errno`.
#[inline(always)]
unsafe fn raw_syscall<const N: usize>(number: i64, prefix: [u64; N]) -> i64 {
    // SAFETY: the caller guarantees that the arguments are valid.
    unsafe { super::arch::raw_syscall(number, pad_args(prefix)) }
}
