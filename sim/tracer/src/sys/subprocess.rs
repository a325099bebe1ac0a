//! Interposes `posix_spawnp` and `fork` for other subprocesses of the simulator, such as those that
//! tests start with [`std::process::Command`]. Until `execve`, a child holds copies of all our fds,
//! including guest sockets, so guests are paused in the meantime.

use std::sync::atomic::{AtomicUsize, Ordering};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::pipe::{PipeFlags, pipe_with};

use libc::{c_char, c_int, pid_t, posix_spawn_file_actions_t, posix_spawnattr_t};

type Spawn = unsafe extern "C" fn(
    *mut pid_t,
    *const c_char,
    *const posix_spawn_file_actions_t,
    *const posix_spawnattr_t,
    *const *mut c_char,
    *const *mut c_char,
) -> c_int;

/// Wraps libc's `posix_spawnp`, which returns after the child's `execve`, and pauses guests
/// meanwhile.
#[unsafe(no_mangle)]
unsafe extern "C" fn posix_spawnp(
    pid: *mut pid_t,
    file: *const c_char,
    actions: *const posix_spawn_file_actions_t,
    attributes: *const posix_spawnattr_t,
    args: *const *mut c_char,
    env: *const *mut c_char,
) -> c_int {
    super::arch::instruction_traps::disable();
    let _fork_guard = crate::fork_lock::lock_for_fork();
    // SAFETY: this is libc's function of the same name and type, called with the caller's
    // arguments.
    unsafe {
        let real = libc::dlsym(libc::RTLD_NEXT, c"posix_spawnp".as_ptr());
        let real = std::mem::transmute::<*mut libc::c_void, Option<Spawn>>(real);
        real.map_or(libc::ENOSYS, |real| real(pid, file, actions, attributes, args, env))
    }
}

/// Number of live guests in this process. If there are none, `fork` needs no locking.
static GUESTS: AtomicUsize = AtomicUsize::new(0); // process-wide: so is the fd table

/// Guard that counts one guest in `GUESTS` until it is dropped.
pub struct GuestCountGuard(());

impl GuestCountGuard {
    pub fn acquire() -> Self {
        GUESTS.fetch_add(1, Ordering::Relaxed);
        Self(())
    }
}

impl Drop for GuestCountGuard {
    fn drop(&mut self) {
        GUESTS.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Wraps libc's `fork` and pauses guests until the child's `execve`. `Command` uses `fork` when it
/// sets a uid or has a `pre_exec` hook.
#[unsafe(no_mangle)]
unsafe extern "C" fn fork() -> pid_t {
    // A child that never calls `execve` keeps its fds anyway, so the wait is bounded.
    const TIMEOUT: Timespec = Timespec { tv_sec: 1, tv_nsec: 0 };
    // SAFETY: this is libc's function of the same name and type.
    let real = unsafe {
        let real = libc::dlsym(libc::RTLD_NEXT, c"fork".as_ptr());
        std::mem::transmute::<*mut libc::c_void, Option<unsafe extern "C" fn() -> pid_t>>(real)
    };
    // SAFETY: the caller requested this fork.
    let fork = || real.map_or(-1, |real| unsafe { real() });
    super::arch::instruction_traps::disable();
    if GUESTS.load(Ordering::Relaxed) == 0 {
        return fork();
    }
    let _fork_guard = crate::fork_lock::lock_for_fork();
    let Ok((exec_reader, exec_writer)) = pipe_with(PipeFlags::CLOEXEC) else {
        return fork();
    };
    let process = fork();
    if process == 0 {
        std::mem::forget(exec_writer); // closed by `execve`
        return process;
    }
    drop(exec_writer);
    let mut fds = [PollFd::new(&exec_reader, PollFlags::IN)];
    let _ = rustix::io::retry_on_intr(|| poll(&mut fds, Some(&TIMEOUT)));
    process
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::CommandExt;
    use std::process::Command;
    use std::thread::{sleep, spawn};
    use std::time::Duration;

    use super::*;

    const DELAY: Duration = Duration::from_millis(50);

    #[test]
    #[allow(clippy::disallowed_methods)]
    fn spawning_a_subprocess_blocks_while_a_guest_is_running() {
        let _counted = GuestCountGuard::acquire();
        let uid = rustix::process::geteuid().as_raw();
        for is_forked in [false, true] {
            let guest = crate::fork_lock::block_forks();
            let mut program = Command::new("true");
            if is_forked {
                program.uid(uid);
            }
            let spawner = spawn(move || program.status());
            sleep(DELAY);
            assert!(!spawner.is_finished());
            drop(guest);
            assert!(spawner.join().unwrap().unwrap().success());
        }
    }

    #[test]
    #[allow(clippy::disallowed_methods)]
    fn guests_wait_until_forked_child_execs() {
        let _counted = GuestCountGuard::acquire();
        let (reader, writer) = pipe_with(PipeFlags::CLOEXEC).unwrap();
        let mut program = Command::new("true");
        let hook = move || {
            rustix::io::write(&writer, b"!")?;
            sleep(DELAY);
            rustix::io::write(&writer, b"!")?;
            Ok(())
        };
        // SAFETY: `write` and `nanosleep` are allowed after `fork`.
        unsafe { program.pre_exec(hook) };
        let spawner = spawn(move || program.status());
        rustix::io::read(&reader, &mut [0]).unwrap();
        drop(crate::fork_lock::block_forks());
        assert_eq!(rustix::io::ioctl_fionread(&reader), Ok(1), "the hook has finished");
        assert!(spawner.join().unwrap().unwrap().success());
    }
}
