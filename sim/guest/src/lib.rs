//! Runs unmodified Linux programs deterministically on a simulated host.
//!
//! A *guest* is such a program, together with all processes that it spawns. It runs on a
//! [`Host`](squall_host::Host) like any other service. Its sockets are relayed to the simulated
//! network, so it can talk to emulators and other guests and is subject to network faults. Its
//! clocks, sleeps, random numbers and thread schedule are determined by the seed. Everything else
//! runs on the real kernel.
//!
//! Each guest has a *sandbox*: its own namespaces and an overlayfs root. The lower layer is either
//! its unpacked container image (see `squall-image`) or selected directories of the local machine.
//!
//! The guest runs under `ptrace`, one thread at a time, from one intercepted syscall to the next. A
//! seccomp filter lets all other syscalls through at full speed, and a patched vDSO serves clock
//! reads. Threads are also preempted between syscalls, using `mprotect` and hardware watchpoints.
//! When all threads are blocked, virtual time advances.
//!
//! | module | contents |
//! |---|---|
//! | [`settings`], `program` | guest settings in a scenario file, and their builder for Rust tests |
//! | `config`, `image` | resolving the command and user on the local machine, or in an image |
//! | `container` | the container settings that apply to every guest |
//! | `entry` | entrypoint scripts of locally installed programs |
//! | `run`, `error` | the task that drives a sandbox within the simulation, and its error |
//! | `driver`, `watchdog` | running threads from one ptrace stop to the next |
//! | `syscalls` | the seccomp filter and the syscall handlers |
//! | `sandbox` | a running guest: owns the next five components, and has the operations that span them |
//! | `limits` | the limits on memory, kernel buffers, processes and disk space |
//! | `scheduler` | threads, blocking, signal delivery, timers, preemption |
//! | `files` | file metadata, change tracking, disk fault state, synchronous fds |
//! | `output` | the log, the output of commands, and SDK messages |
//! | `processes` | the process table |
//! | `computation` | the options for long computations, and the measurement of their real CPU time |
//! | `sockets`, `netlink` | emulated sockets and their relay to the simulated network |
//! | `poller` | readiness of the fds that a sandbox watches |
//! | `clock` | the virtual clock, CPU time and the vDSO patch |
//! | `arch`, `elf` | architecture-specific code for x86-64 and arm64, except that of `machine`; rejecting programs for other CPUs |
//! | `machine` | the fixed CPU, kernel identity, /proc and /sys that guests observe |
//! | `mounts`, `confine` | which local files a guest can see |
//! | `rootfs`, `spawn` | the root file system, /dev and /proc; spawning the first process |
//! | `cache` | setup work that the sandboxes of a run share |
//! | `fingerprint` | what guests can observe of the local machine |
//! | `userns` | subordinate uids for rootless operation |
//! | `sandbox_check` | whether the local machine permits the sandbox |
//! | `filesystem` | the writable layer, and its behaviour under disk faults and power loss |
//! | `timestamps` | the virtual timestamps of files |
//! | `volume` | power loss on shared volumes |
//! | `damage` | wiping, corrupting and truncating the files of a stopped guest |
//! | `events` | the syscalls and log lines at which failpoints fire |
//! | `snapshot` | saving and restoring the writable layer across runs |
//! | `inspect` | reads the activity and the processes of a running guest |
//! | `fd` | the paths, types and flags of fds |
//! | `safe_open` | symlink-safe access to guest files |
//! | `handle`, `shell`, `console` | commands, signals and shells in a sandbox, like `docker exec` |
//!
//! Out of scope: fetching and unpacking images, and io_uring.
//!
//! # Simplified
//!
//! - A guest's CPU time is estimated from its syscalls, the bytes it sends and receives, and its
//!   clock reads, not from instructions. Set `cpu_per_request: 5ms` if a request costs more, and
//!   `system.computation` for a long job.
//! - A computation in `system.computation` begins when its log line has been written. The thread keeps
//!   the locks that it holds then, such as that of a logging library, and its signals stay pending.
//! - A guest's startup time is estimated from the native, Python, JavaScript and JVM code that it
//!   loads. Other languages, other computation and `stress` add nothing. Set `system.startup` if the
//!   estimate is wrong.
//! - A guest's loop that doubles its work until the clock advances by more than 1 ms, as Python's
//!   `timeit.autorange` does, does not end in reasonable time. The same applies above 1.6 µs to a
//!   program that has used up its large clock steps, and above 50 ns to a loop that sleeps.
//! - Most timeouts of a Go program expire 1 ms late.
//! - A guest thread is preempted only at some points, which the seed selects, so a data race
//!   appears only with some seeds. Races that need two CPUs at once never appear, such as `n++`
//!   compiled to a single instruction.
//! - Some syscalls are partially supported or unsupported: see the book's page "Syscalls".
//! - A guest's reads do not update access times. Stores to a memory mapping, writes to a memfd or a
//!   FIFO, and binding a Unix socket do not update modification times. A power loss does not revert
//!   timestamps.
//! - A guest's `write` to a file takes time only soon after the thread has opened a file for writing
//!   or made such a write. A kill never interrupts a single write or copy.
//! - A power loss never reverts a guest's changes to owners or modes, nor its stores beyond the
//!   first MiB of a memory mapping. Every sync commits all directory operations, and a failed sync
//!   loses only appended data.
//! - A power loss reverts changes to a shared Compose volume only if no other guest that mounts it
//!   is running. Otherwise, and in Kubernetes, unsynced changes are kept, and the report has a note.
//! - After a connection reset, a guest's `send` with `MSG_NOSIGNAL` fails with EPIPE instead of
//!   ECONNRESET, and polling does not report POLLERR.
//! - A guest acquires a file lock up to a millisecond late if the file is on a shared volume.
//! - A guest's `splice`, `sendmmsg`, `pwritev2`, terminal read or peek with `MSG_WAITALL` returns a
//!   partial count instead of blocking again, and the kernel's timeouts for them may not expire.
//! - The fd of a guest's blocked FIFO open already exists, so a child that another thread forks
//!   has it until `execve`.
//! - A guest gets no error if it writes a datagram that is too long or has no destination, unless it
//!   uses `sendmsg` or names an address. `recvmmsg` waits for only one message.
//! - A guest's UDP socket with a pending error polls as readable instead of POLLERR. `IP_RECVERR` has no
//!   effect, and every datagram arrives with the default traffic class. Its TTL is 64, unless a control
//!   message sets it for a loopback datagram within a guest. Datagrams of one socket that are in flight
//!   together then all have the last value.
//! - Guests have only TCP and UDP, without multicast. Opening a raw, ICMP, SCTP or UDP-Lite socket fails.
//! - Most socket options of a guest read back as set but have no effect. Keepalive, timeouts, address
//!   reuse, broadcast, `IPV6_V6ONLY`, `SO_SNDBUF` of TCP and `SO_LINGER` of 0 do take effect. Most unset
//!   options have the local kernel's defaults, so a program that inspects them may behave differently on
//!   another machine. `TCP_INFO` reports the connection state, and otherwise the values of a new socket.
//! - A guest's loopback data and connections arrive a few microseconds later, so an immediate
//!   non-blocking check may find nothing, except for a read with `MSG_DONTWAIT`.
//! - A guest's accept queue holds up to eight connections more than its `listen` backlog.
//! - Data that a guest receives after `shutdown(SHUT_RD)` is dropped.
//! - A guest's `write` to a TCP socket that was never connected does not fail with EPIPE.
//! - A guest's non-blocking read from a listening or unconnected TCP socket may return EAGAIN or EOF
//!   instead of ENOTCONN, if the guest has made many other reads.
//! - The only IPv6 address of a guest is `::1`, as on an IPv4 network of Docker 26 or later. Between the
//!   containers that share a network namespace, a TCP connection to `::1` also reaches an IPv4 listener,
//!   and has an IPv4-mapped peer address on a dual-stack listener. A datagram to `::1` reaches another
//!   container's socket on `0.0.0.0`, but not one on `127.0.0.1`. `bind` treats `::ffff:0.0.0.0` as `::`,
//!   and a socket that is bound to `::1` or an IPv4-mapped address can send to the other family.
//! - A TCP connection from an emulator or Rust service to `127.0.0.1` also reaches a guest that listens only
//!   on `::1`. The `disable_ipv6` sysctls apply only in Compose, and only to the service that sets them.
//! - Unlike on Kubernetes, a pod has no link-local IPv6 address, so glibc's `getaddrinfo` rejects `::` with
//!   `AI_ADDRCONFIG`.
//! - A guest's writes to an `O_SYNC` fd that it received over a Unix socket are durable, but take
//!   no time.
//! - Without CPUID faulting, code that a guest generates at run time, as the JVM does, reads the
//!   real `cpuid`. `xgetbv` is always real, and so is `rdrand` if a guest ignores `cpuid`.
//! - On arm64, a guest that ignores the auxiliary vector reads the real ID registers and `RNDR`.
//!   The page size and the cache line size are always real.
//! - On arm64, an interrupt makes a store-exclusive fail. A guest that does not simply retry it, as
//!   with a weak compare-and-swap built without LSE atomics, may not replay.
//! - A guest lists the real kernel's file names in /proc. A read-only open can reach a real file there
//!   that is not masked, for example through a symlink that the guest did not create itself.
//! - An `O_RDWR` open of a simulated file in /proc fails. The exceptions are `coredump_filter`,
//!   `oom_adj` and `oom_score_adj`, for which it opens the real file.
//! - /proc/mounts shows `nosuid`, `nodev` and `noexec` only for tmpfs mounts. /proc, /sys, /dev, /dev/pts
//!   and bind mounts show only `ro` or `rw`.
//! - A guest reads constant memory usage from /proc and its cgroup, and only CPU times from
//!   `getrusage`. Its cgroup reports no throttling, and /proc/PID/limits no `RLIMIT_CPU`.
//! - The memory limit counts the data in pipes and Unix sockets only while a guest creates many of
//!   them, or has thousands open. At most 2,048 pipes or 8,192 Unix sockets can hold unread data. Other
//!   kernel memory, such as page tables, named pipes and fds in transit, is not counted.
//! - A busy-wait loop that counts its iterations is preempted after about 2^32 of them. One that
//!   changes memory in another way makes the run inconclusive. That includes most Python loops that wait
//!   for another thread without a syscall.
//! - Squall interrupts a thread that runs for long without an intercepted syscall, or comes near its memory limit. That can
//!   shorten a large `sendfile`, `splice` or read of `/dev/zero`, and the run may then not replay.
//! - A guest sees one CPU, regardless of how many the scenario gives its host.
//! - For a guest without an image, its project, `/usr`, `/etc` and the rest are separate file
//!   systems, so renaming a file between them fails with EXDEV.
//! - For a guest without an image, a non-root user owns its volumes, its working directory, and the
//!   directories in `/run` and `/var`, because the image's owners are unknown.
//! - Of the lines that a guest writes before it waits, those of stdout precede those of stderr. Lines over 16 KiB
//!   may be split. An unterminated line is logged only on exit.
//! - Each container has its own copy of a bind-mounted file. Only directories are shared.
//! - Each container of a pod has its own `/dev/shm`.
//! - Without root or `newuidmap`, the `uid` and `gid` options of a tmpfs have no effect.
//! - A run may not replay if a guest writes more than 4 KiB to a pseudoterminal before all of it is read,
//!   adds an incomplete line to unread lines, or uses `FIONREAD` or packet mode on a master. Each is
//!   reported as nondeterminism. A blocking read from a slave ignores a `VMIN` of 0.
//! - In a container with a `pids_limit`, a health check or another command starts after an assumed 20 to
//!   120 ms, during which it uses six pids. The delay counts towards its timeout. The command starts
//!   even if fewer pids are free, whereas on Docker it fails.

#[cfg(test)]
#[macro_use]
extern crate squall_test_harness;

macro_rules! numbers {
    ($($name:ident)*) => { &[$($crate::sysno::$name),*] };
}

mod arch;
mod cache;
mod clock;
mod computation;
mod config;
mod confine;
mod console;
mod container;
mod damage;
mod driver;
mod elf;
mod entry;
mod error;
mod events;
mod fd;
mod files;
mod filesystem;
mod fingerprint;
mod handle;
mod image;
mod inspect;
mod limits;
mod machine;
mod mounts;
mod netlink;
mod output;
mod poller;
mod processes;
mod program;
mod rootfs;
mod run;
mod safe_open;
mod sandbox;
mod sandbox_check;
mod scheduler;
pub mod settings;
mod shell;
mod snapshot;
mod sockets;
mod spawn;
mod syscalls;
mod timestamps;
mod userns;
mod volume;
mod watchdog;

use std::time::Duration;

use squall_host::{Diagnostics, ProcessSpec, Program, ProgramInfo};
use squall_tracer::sys::arch::numbers as sysno;
use squall_tracer::{affinity, fork_lock, proc, symbols, sys, tracee};

pub use cache::SandboxCache;
pub use computation::{ComputationKind, ComputationOptions, DeclaredTime, LongComputation};
pub use config::Config;
pub use confine::PathCheck;
pub use console::Console;
pub use entry::postgres_bin_dirs;
pub use error::Error;
pub use events::{EventHold, EventObserver, GuestEvent, SyscallEvent};
pub use fingerprint::machine_fingerprint;
pub use handle::{
    GuestCommand, GuestCommandExit, GuestHandle, SleepFn, StartupCallback, StartupEvent,
};
pub use inspect::{CrashCallback, GuestInspector, ProcessReader};
pub use mounts::cache::MountCache;
pub use mounts::inputs::GuestInputs;
pub use run::run;
pub use sandbox_check::check_sandbox;
pub use scheduler::preempt::SearchEffort;
pub use settings::Guest;
pub use shell::{ShellError, shell};
pub use snapshot::{restore, save};
pub use spawn::SpawnError;
pub use squall_tracer::dump::{NativeFrame, StackUnwinder, StoppedProcess};
pub use syscalls::docker_socket::DOCKER_API;
pub use userns::become_root;

pub fn schema() -> serde_json::Value {
    let mut schema = squall_yaml::schema::<settings::GuestSettings>();
    schema["description"] =
        "Runs a locally installed program: `[PROGRAM, ARGUMENT]`, or a map of settings. Default: the container's command."
            .into();
    schema
}

/// Loads a guest from its container's image, from the scenario's settings, or from the container's
/// command, in that order of preference.
pub fn load(spec: &ProcessSpec) -> Result<Program, Diagnostics> {
    load_confined(spec, &|_| Ok(()), &MountCache::default())
}

/// Like [`load`], but fails unless `check` accepts each local path that the guest mounts, other
/// than system directories and installed programs.
pub fn load_confined(
    spec: &ProcessSpec,
    check: PathCheck<'_>,
    cache: &MountCache,
) -> Result<Program, Diagnostics> {
    arch::check_kernel()?;
    let config = match (&spec.image, &spec.settings) {
        (Some(image), _) => Config::from_image(spec, image, &cache.view)?,
        (None, Some(text)) => {
            let config = Config::read(text, spec, cache)?.confined(check, &cache.view)?;
            let program = config.args.first().cloned();
            let mut loaded = program_from_config(config);
            loaded.info.program = program;
            return Ok(loaded);
        }
        (None, None) => Config::from_container(spec, cache)?.with_entrypoint(),
    };
    Ok(program_from_config(config.confined(check, &cache.view)?))
}

fn program_from_config(config: Config) -> Program {
    let cpu_time = match config.cpu_per_request {
        Duration::ZERO => "is simulated as almost zero".to_owned(),
        time => format!("is {time:?} per request"),
    };
    let assumptions = [&[format!("its CPU time {cpu_time}")], &config.notes[..]].concat();
    let info = ProgramInfo { assumptions, ..ProgramInfo::default() };
    Program::new(info, move |host, shutdown| run(config.clone(), host, shutdown))
}

#[cfg(test)]
test_main!();
