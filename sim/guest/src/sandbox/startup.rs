//! Estimates the time that a program needs to start, from the code that it loads.
//!
//! A process is charged from `execve` until it accepts a connection. Only the loading thread waits,
//! as on a machine with enough cores, so a health check does not delay the server.
//!
//! `xtask/startup/fit.py` fits the costs to measurements; see docs/src/cpu.md.

use std::collections::BTreeMap;
use std::fs;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::{FileType, Stat};

use super::Sandbox;
use crate::fd;
use crate::files::ids::FileId;
use crate::handle::{StartupEvent, StartupOptions};
use crate::processes::{ProcessId, ThreadId};
use crate::scheduler::wait::ThreadWait;

/// A unit of work in a program's startup.
#[derive(Clone, Copy, Debug)]
enum Work {
    /// A kilobyte of an executable or a shared library.
    NativeKb,
    PythonBytecodeKb,
    PythonSourceKb,
    JavaScriptRuntime,
    JavaScriptFile,
    JavaScriptKb,
    Jvm,
    JarKb,
    /// A read from a JAR or class file. The JVM makes about two per class.
    ClassRead,
}

/// The cost of each variant of [`Work`], in nanoseconds. `JarKb` is higher than its fit, because
/// `pread`, with which some class loaders read, is not counted.
const COSTS_NS: [u64; 9] =
    [600, 35_000, 160_000, 60_000_000, 800_000, 40_000, 100_000_000, 40_000, 520_000];

/// Size of the largest measured executable. The rest of a larger file is mostly debug information.
const NATIVE_MAX_KB: u64 = 100_000;
/// A thread waits once it has been charged this much, which limits the number of waits.
const WAIT_MIN_NS: u64 = 5_000_000;
/// The assumed range of the time that runc needs to start a command. It is several times longer on
/// a busy machine.
const RUNTIME_SETUP_NS: (u64, u64) = (20_000_000, 120_000_000);
/// The number of syscalls in one report.
const SYSCALLS_PER_REPORT: u32 = 100;
/// Maximum number of files that are charged per process.
const FILES_MAX: usize = 50_000;

/// The runtime of a process. Other programs do not load the source files that they read.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum LanguageRuntime {
    #[default]
    Native,
    Python,
    JavaScript,
    Jvm,
}

/// The startup state of a sandbox.
#[derive(Default)]
pub(crate) struct SandboxStartup {
    options: StartupOptions,
    started_ns: u64,
    is_listening: bool,
    /// The work of the container's own processes until one of them listens, and its total time.
    work: [u64; COSTS_NS.len()],
    charged_ns: u64,
    /// The syscalls that have not been reported yet.
    syscalls: u32,
    processes: Vec<ProcessStartup>,
    /// The time that each thread has been charged and has not yet waited for.
    debts_ns: BTreeMap<ThreadId, u64>,
}

/// The startup state of a process.
#[derive(Default)]
struct ProcessStartup {
    /// True unless the process descends from a health check or another command.
    is_main: bool,
    has_accepted: bool,
    /// The time charged for the code of the current program.
    charged_ns: u64,
    runtime: LanguageRuntime,
    /// The files that the process has read. True if a file contains classes.
    files: BTreeMap<FileId, bool>,
}

impl SandboxStartup {
    pub(super) fn add_process(&mut self, parent: Option<ProcessId>) {
        let fork = |parent| ProcessStartup { files: BTreeMap::new(), ..self.processes[parent] };
        self.processes.push(parent.map(fork).unwrap_or_default());
    }

    pub(super) fn is_main(&self, process: ProcessId) -> bool {
        self.processes[process].is_main
    }

    pub(super) fn has_accepted(&self, process: ProcessId) -> bool {
        self.processes[process].has_accepted
    }

    pub(super) fn charged(&self) -> Duration {
        Duration::from_nanos(self.charged_ns)
    }

    pub(super) fn charged_to(&self, process: ProcessId) -> Duration {
        Duration::from_nanos(self.processes[process].charged_ns)
    }

    /// Returns how long one thread needs for this CPU time under the container's CPU limit.
    pub(super) fn throttled_ns(&self, cpu_ns: u64) -> u64 {
        let cpu_millis = self.options.cpu_limit_millis.unwrap_or(1_000).clamp(10, 1_000);
        cpu_ns.saturating_mul(1_000) / cpu_millis
    }
}

impl Sandbox {
    /// Begins the startup of the first process.
    pub(crate) fn begin_startup(&mut self, options: StartupOptions) {
        let fixed_ns = options.fixed.map_or(0, |time| time.as_nanos() as u64);
        let startup = &mut self.startup;
        (startup.options, startup.started_ns, startup.charged_ns) =
            (options, self.clock.now_ns, fixed_ns);
        startup.processes[0].is_main = true;
        startup.debts_ns.insert(0, fixed_ns);
    }

    /// Delays a new command by the setup of the container runtime, whose threads use pids meanwhile.
    pub(crate) fn charge_runtime_setup(&mut self, process: ProcessId) {
        let setup_ns = self.random.between(RUNTIME_SETUP_NS.0, RUNTIME_SETUP_NS.1);
        self.limits.add_runtime_setup(self.clock.now_ns + setup_ns);
        for thread in self.scheduler.threads_of(process) {
            *self.startup.debts_ns.entry(thread).or_default() += setup_ns;
        }
    }

    /// Charges a thread for the program that it has just executed.
    pub(super) fn charge_exec(&mut self, thread: ThreadId) {
        let process = &mut self.startup.processes[self.scheduler[thread].process];
        *process = ProcessStartup { is_main: process.is_main, ..Default::default() };
        let link = PathBuf::from(format!("/proc/{}/exe", self.process(thread).pid));
        if let (Ok(path), Ok(metadata)) = (fs::read_link(&link), fs::metadata(&link)) {
            self.charge_native(thread, file_name(&path), metadata.len() / 1_000);
        }
    }

    /// Charges a thread for a read, if the file contains code.
    pub(crate) fn charge_read(&mut self, thread: ThreadId, file: &OwnedFd, stat: &Stat) {
        let process = &mut self.startup.processes[self.scheduler[thread].process];
        let is_file = FileType::from_raw_mode(stat.st_mode).is_file() && stat.st_size > 0;
        if !is_file || process.has_accepted || process.files.len() >= FILES_MAX {
            return;
        }
        let key = self.files.ids().file(stat.st_dev, stat.st_ino);
        if let Some(has_classes) = process.files.get(&key).copied() {
            return self.charge(thread, Work::ClassRead, has_classes.into());
        }
        let path = fd::path(file).unwrap_or_default();
        let name = file_name(&path);
        let size_kb = (stat.st_size as u64 + 500) / 1_000;
        let extension = name.rsplit_once('.').map_or("", |(_, extension)| extension);
        let runtime = process.runtime;
        let has_classes =
            runtime == LanguageRuntime::Jvm && matches!(extension, "jar" | "war" | "class");
        process.files.insert(key, has_classes);
        match (runtime, extension) {
            _ if has_classes => self.charge(thread, Work::JarKb, size_kb),
            (LanguageRuntime::Python, "pyc") => {
                self.charge(thread, Work::PythonBytecodeKb, size_kb)
            }
            (LanguageRuntime::Python, "py") => self.charge(thread, Work::PythonSourceKb, size_kb),
            (LanguageRuntime::JavaScript, "js" | "cjs" | "mjs" | "ts") => {
                self.charge(thread, Work::JavaScriptFile, 1);
                self.charge(thread, Work::JavaScriptKb, size_kb);
            }
            // The size of the dynamic linker's cache depends on the local machine, and the fixed cost
            // of `execve` includes libc.
            _ if name.starts_with("ld.so.") || name.starts_with("libc.so") => {}
            _ if extension == "so" || name.contains(".so.") => {
                self.charge_native(thread, name, size_kb);
            }
            _ => {}
        }
    }

    /// Counts a syscall of a process that is still starting. This includes `initdb` and migrations.
    pub(crate) fn count_startup_syscall(&mut self, thread: ThreadId) {
        let startup = &mut self.startup;
        let process = &startup.processes[self.scheduler[thread].process];
        startup.syscalls += u32::from(process.is_main && !process.has_accepted);
        if startup.syscalls == SYSCALLS_PER_REPORT {
            startup.options.report(StartupEvent::Syscalls(std::mem::take(&mut startup.syscalls)));
        }
    }

    /// Returns the wait for the time charged to a thread, if it is due before this syscall.
    /// `is_last` is true if the syscall ends the startup.
    pub(crate) fn startup_wait(&mut self, thread: ThreadId, is_last: bool) -> Option<ThreadWait> {
        let debt_ns = *self.startup.debts_ns.get(&thread)?;
        if debt_ns < if is_last { 1 } else { WAIT_MIN_NS } {
            return None;
        }
        if self.scheduler[thread].process == 0 && !self.startup.is_listening {
            self.report_startup(None); // the program may never listen
        }
        self.startup.debts_ns.remove(&thread);
        if self.startup.processes[self.scheduler[thread].process].is_main {
            self.startup.options.report(StartupEvent::Loading(Duration::from_nanos(debt_ns)));
        }
        Some(self.compute(thread, debt_ns))
    }

    /// Reports the startup time when the container first listens on a TCP port.
    pub(crate) fn on_listen(&mut self, thread: ThreadId) {
        if self.startup.processes[self.scheduler[thread].process].is_main
            && !self.startup.is_listening
        {
            self.startup.is_listening = true;
            self.scheduler.trace(
                &self.processes,
                thread,
                &format_args!("startup work {:?}", self.startup.work),
            );
            self.report_startup(Some(self.clock.now_ns - self.startup.started_ns));
        }
    }

    /// Stops charging a process, which may now read files on behalf of its clients.
    pub(crate) fn on_accept(&mut self, thread: ThreadId) {
        let process = &mut self.startup.processes[self.scheduler[thread].process];
        process.has_accepted = true;
        process.files.clear();
    }

    fn report_startup(&self, listening_ns: Option<u64>) {
        // The charges of concurrent processes overlap.
        let assumed_ns = self.startup.charged_ns.min(listening_ns.unwrap_or(u64::MAX));
        self.startup.options.report(StartupEvent::Total {
            assumed: Duration::from_nanos(assumed_ns),
            listening: listening_ns.map(Duration::from_nanos),
        });
    }

    /// Charges for an executable or a shared library, and detects the runtime from its name.
    fn charge_native(&mut self, thread: ThreadId, name: &str, size_kb: u64) {
        self.charge(thread, Work::NativeKb, size_kb.min(NATIVE_MAX_KB));
        let stem = name.trim_start_matches("lib").split(|c: char| !c.is_alphabetic()).next();
        let runtime = match stem.unwrap_or_default() {
            "python" | "pypy" => LanguageRuntime::Python,
            "node" | "nodejs" | "deno" | "bun" => LanguageRuntime::JavaScript,
            "jvm" => LanguageRuntime::Jvm,
            _ => return,
        };
        let process = &mut self.startup.processes[self.scheduler[thread].process];
        match (std::mem::replace(&mut process.runtime, runtime) == runtime, runtime) {
            (false, LanguageRuntime::JavaScript) => self.charge(thread, Work::JavaScriptRuntime, 1),
            (false, LanguageRuntime::Jvm) => self.charge(thread, Work::Jvm, 1),
            _ => {}
        }
    }

    fn charge(&mut self, thread: ThreadId, work: Work, count: u64) {
        let process = self.scheduler[thread].process;
        if count > 0 {
            self.clock.on_code_load(thread, process);
            self.computation.meter.end_burst(thread);
        }
        let is_initial = self.startup.is_main(process) && !self.startup.is_listening;
        if is_initial && self.startup.options.fixed.is_some() {
            return;
        }
        let cost_ns = self.startup.throttled_ns(COSTS_NS[work as usize].saturating_mul(count));
        *self.startup.debts_ns.entry(thread).or_default() += cost_ns;
        self.startup.processes[process].charged_ns += cost_ns;
        if is_initial {
            self.startup.work[work as usize] += count;
            self.startup.charged_ns += cost_ns;
        }
    }
}

fn file_name(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}
