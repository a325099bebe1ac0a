//! Real, unmodified Linux programs as processes of a simulated machine.
//!
//! A *guest* is a program like any other: it is loaded, and then runs on a [`Host`](squall_host::Host). Its sockets are
//! the host's, so it meets services and doubles, and every fault of the network reaches it. Its clocks, sleeps, random
//! numbers and the turns of its threads follow from the seed. Everything else is the real program on the real kernel.
//!
//! How: the program runs under `ptrace`, one thread at a time, from one system call that we play to the next. A seccomp
//! filter lets all other calls pass at full speed. When all threads wait, so does the guest, in virtual time.
//!
//! | module | idea |
//! |---|---|
//! | [`settings`], `config` | what a scenario says, and what was found for it on this machine |
//! | `entry` | what official images do before they start their program |
//! | `image` | a guest whose files are those of its container's image |
//! | `program` | the same, as code says it |
//! | `package` | the version of a program |
//! | `run` | a guest beside the rest of the simulation |
//! | `machine` | threads and processes: who runs, who waits for what, signals, ends |
//! | `calls` | the system calls that are played, one function for each |
//! | `sockets`, `netlink` | a guest's sockets, and the host's behind them |
//! | `clock`, `processor` | time without a stop; one processor for all |
//! | `shown` | which files of this machine a guest sees |
//! | `room`, `birth` | its root, its devices and its /proc; how its first process comes to be |
//! | `spawn` | other programs that this process starts |
//! | `store` | its files, which share the fate of the host's disk |
//! | `kept` | the same, kept from one run for others |
//! | `inside` | how we open these without falling for a link |
//! | `tracee`, `proc` | a thread as a debugger sees it, and as /proc shows it |
//! | `shell`, `console` | a shell on a simulated host; who sits there |
//! | `exec` | a command beside a guest, as `docker exec` runs one |
//!
//! Deliberately absent: images from registries (programs and libraries are those of this machine), io_uring,
//! processors other than x86-64.
//!
//! # Simplified
//!
//! - A real program's computing takes time by its system calls, the bytes that it sends and receives, and its looks at the
//!   clock, not by its instructions. Say `computes: 5ms` if a request takes more.
//! - A thread of a real program that computes loses the processor only at some places, which the seed chooses. So a race is found
//!   with some seeds, and not with each. Not found are races that need two processors at the same time, such as `n++` where the
//!   compiler makes one instruction of it.
//! - While a disk is slow or fails, a real program notices it where it reads, writes, syncs, renames or removes a file, not
//!   in memory that it has mapped, nor with `sendfile` and `copy_file_range`. The log of its machine names mapped files then.
//! - After a loss of power a real program's files are as they were at their last sync, never torn.
//! - A real program's first write after a reset fails with EPIPE, not with ECONNRESET, and polls do not show POLLERR.
//! - A real program gets a file lock up to a millisecond late if the file is on a volume that machines share.
//! - Real programs can share a TCP port (`SO_REUSEPORT`), and not a UDP port.
//! - A real program that sends datagrams never learns that nobody listens at their port, or that it has named none. It cannot
//!   join a multicast group.
//! - A real program that asks how long the next datagram is (`FIONREAD`) learns how long all are that wait.
//! - A real program's connection begins at a free port, also if it has chosen one (`bind` before `connect`).
//! - A real program can set each option of a socket that Linux has. Those for keepalive, timeouts, shared addresses, broadcasts
//!   and a close that resets (`SO_LINGER` of 0) act. The others change nothing, and read as this machine's kernel has them, so
//!   that a program which looks at them can behave otherwise on another machine. `TCP_INFO` tells the state of a connection, and
//!   otherwise what a new one has.
//! - What a real program sends to its own machine, or a connection that it makes there, arrives some microseconds later. If it
//!   looks at once and does not wait, it finds nothing yet.
//! - Up to eight connections more than a real program has asked for (`listen`) wait until it accepts them.
//! - What a real program gets after `shutdown(SHUT_RD)` is lost, and so is urgent data (`MSG_OOB`).
//! - A real program that writes to a TCP socket which was never connected gets ENOTCONN, not EPIPE.
//! - A real program that waits for a semaphore or a queue of System V or POSIX (`semtimedop`, `mq_timedreceive`) with a timeout
//!   waits that long in real time, while simulated time goes on.
//! - There is only IPv4. Real programs may listen on `::` and meet each other there, but no other host has an IPv6 address.
//! - What a real program writes with `O_SYNC` or `O_DSYNC` is not safe before its next `fsync`.
//! - Numbers that C++'s `std::random_device` or a library takes from the processor itself do not follow from the seed.
//! - Real programs have one processor, however many the scenario gives the machine.
//! - To a real program its project, `/usr`, `/etc` and the rest are different file systems: it cannot rename a file from one
//!   to another (EXDEV), as it could in an image.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

macro_rules! numbers {
    ($($name:ident)*) => { &[$(libc::$name),*] };
}

mod birth;
mod calls;
mod clock;
mod config;
mod console;
mod entry;
mod exec;
mod image;
mod inside;
mod kept;
mod machine;
mod netlink;
mod package;
mod proc;
mod processor;
mod program;
mod room;
mod run;
pub mod settings;
mod shell;
mod shown;
mod sockets;
mod spawn;
mod store;
mod subordinate;
mod symbols;
mod tracee;

use std::path::Path;
use std::time::Duration;

use squall_host::{Diagnostics, Facts, Launch, Loaded};

pub use birth::BirthError;
pub use config::Config;
pub use console::Console;
pub use exec::exec;
pub use kept::{bring, keep};
pub use machine::{choose_switches, switches_by_host};
pub use package::InstalledPackages;
pub use run::{Error, run};
pub use settings::Guest;
pub use shell::{ShellError, shell};
pub use shown::VisibleFiles;
pub use subordinate::become_root;

pub fn schema() -> serde_json::Value {
    let mut schema = squall_yaml::schema::<settings::GuestSettings>();
    schema["description"] =
        "A real program of this machine: `[PROGRAM, ARGUMENT]`, or more about it. Without settings it is the container's."
            .into();
    schema
}

/// Finds the program that a scenario names, or that the container of the process runs.
pub fn load(launch: &Launch) -> Result<Loaded, Diagnostics> {
    let config = match (&launch.image, &launch.settings) {
        (Some(image), _) => Config::in_image(launch, image)?,
        (None, Some(text)) => {
            let config = Config::read(text, launch)?;
            let program = config.args.first().cloned();
            let mut loaded = loaded(config);
            loaded.facts.program = program;
            return Ok(loaded);
        }
        (None, None) => {
            let folder = launch.built_in.as_deref().unwrap_or("/");
            Config::of(&launch.args, Path::new(folder), launch)?.entered()
        }
    };
    Ok(loaded(config))
}

pub fn loaded(config: Config) -> Loaded {
    let computes = match config.computes {
        Duration::ZERO => "takes next to no time here".to_owned(),
        time => format!("takes {time:?} a request"),
    };
    let about = format!("what it computes {computes}");
    let taken_for = [&[about], &config.remarks[..]].concat();
    let facts = Facts { taken_for, ..Facts::default() };
    Loaded::new(facts, move |host, shutdown| run(config.clone(), host, shutdown))
}
