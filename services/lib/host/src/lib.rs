//! The operating system interface for services that run both in production and in simulation.
//!
//! A service is a library with one entry point, `run(config, host, shutdown)`, and does all its I/O
//! through [`Host`]. In production the `Host` is backed by the real operating system; the simulator
//! supplies a simulated one. Time needs no handle, because `tokio::time` is virtual in simulation.
//!
//! | module | purpose |
//! |---|---|
//! | [`net`] | TCP, UDP and name resolution |
//! | [`disk`] | append, sync, read, rename, list |
//! | [`journal`] | checksummed log lines |
//! | [`cpu`] | CPU time accounting |
//! | [`preemption`] | numbering of a run's thread preemptions |
//! | [`command`] | running other programs |
//! | [`background`] | background processes of emulated commands |
//! | [`output`] | standard output |
//! | [`assertions`] | assertions that become properties of a run |
//! | [`pattern`] | wildcard matching for paths and text |
//! | [`launch`] | arguments, environment and files; loading a program |
//! | [`container`] | the settings of a container runtime, and their defaults |
//! | [`environment`] | environment variable parsing |
//! | [`duration`] | Go-style durations |
//! | [`diagnostic`] | input errors with file and line |
//! | [`shutdown`] | graceful shutdown |
//! | [`dns`] | single DNS queries, for programs with their own resolver |
//! | [`metrics`] | Prometheus metrics |
//! | [`serve`], [`connect`] | axum and hyper-util integration |
//! | [`usage`] | argument syntax of configuration directives |
//! | [`injected_bugs`] | deliberate bugs, for testing that Squall finds them |
//! | [`lock`] | a mutex without poisoning |
//! | [`real`] | the production backend |
//!
//! Out of scope: any dependency on the simulator, clocks, entropy, task spawning (`tokio::spawn`
//! works everywhere) and configuration formats.
// This crate is public API.
#![warn(missing_docs)]

pub mod assertions;
pub mod background;
pub mod command;
#[cfg(feature = "http")]
pub mod connect;
pub mod container;
pub mod cpu;
pub mod disk;
pub mod dns;
pub mod duration;
pub mod environment;
pub mod injected_bugs;
pub mod journal;
pub mod launch;
pub mod lock;
#[cfg(feature = "http")]
pub mod metrics;
pub mod net;
pub mod output;
pub mod pattern;
pub mod preemption;
pub mod real;
#[cfg(feature = "http")]
pub mod serve;
pub mod shutdown;
pub mod usage;

use std::sync::Arc;

pub use diagnostic::{Diagnostic, Diagnostics, Origin};
pub use environment::Environment;
pub use launch::{Files, ProcessSpec, Program, ProgramInfo};
pub use lock::Mutex;
pub use shutdown::{Shutdown, Trigger};
pub use squall_diagnostic as diagnostic;

/// A process's handle to the host that it runs on. Cheap to clone; clones share the host.
#[derive(Clone)]
pub struct Host {
    name: Arc<str>,
    /// The host's network.
    pub net: net::Net,
    /// The host's disk.
    pub disk: disk::Disk,
    /// The process's standard output.
    pub out: output::StandardOutput,
    /// Assertions that become properties of a run.
    pub assert: assertions::Assertions,
    /// The host's CPU time meter.
    pub cpu: cpu::CpuMeter,
    /// The thread preemption counts that all hosts of a simulation run share. Unused in production.
    pub preemptions: preemption::PreemptionLedger,
    /// The injected bugs that are enabled for this process. Empty in production.
    pub injected_bugs: injected_bugs::InjectedBugs,
    /// Runs other programs on the host.
    pub commands: command::HostCommands,
    /// Background processes started by emulated commands.
    pub background: background::BackgroundProcesses,
    /// The configuration files that this process can read.
    pub files: Files,
}

impl Host {
    /// Returns a host backed by the real operating system.
    pub fn real() -> Self {
        real::host()
    }

    /// Creates a host from its parts. For the simulator and tests.
    pub fn new(name: &str, net: net::Net, disk: disk::Disk, out: output::StandardOutput) -> Self {
        Self {
            name: name.into(),
            net,
            disk,
            assert: assertions::Assertions::new(out.clone()),
            out,
            cpu: cpu::CpuMeter::default(),
            preemptions: preemption::PreemptionLedger::default(),
            injected_bugs: injected_bugs::InjectedBugs::default(),
            commands: command::HostCommands::default(),
            background: background::BackgroundProcesses::default(),
            files: Files::none(),
        }
    }

    /// Applies a process's configuration files and, in debug builds, the injected bugs named in its
    /// environment. For the simulator.
    #[must_use]
    pub fn with_spec(mut self, launch: &ProcessSpec) -> Self {
        self.injected_bugs = injected_bugs::InjectedBugs::from_spec(launch);
        self.files = launch.files.clone();
        self
    }

    /// Sets the driver that runs commands.
    #[must_use]
    pub fn with_commands(mut self, driver: impl command::CommandDriver) -> Self {
        self.commands = command::HostCommands::new(driver);
        self
    }

    /// Returns the host name, like `gethostname(2)`.
    pub fn name(&self) -> &str {
        &self.name
    }
}

impl std::fmt::Debug for Host {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Host").field("name", &self.name).finish_non_exhaustive()
    }
}
