//! The link between a platform and the guest that a container's program runs, if it runs one.
//!
//! A [`Program`](squall_host::Program) is opaque and is loaded before the run starts, so the handle
//! reaches the guest as a task-local value.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use squall_fault::disk::{DiscardedChange, FileDamage, UnsyncedDiscard};
use squall_host::command::WrittenFile;
use squall_host::output::StandardOutput;
use squall_host::{Mutex, ProcessSpec};
use tokio::sync::{mpsc, oneshot};

use crate::cache::SandboxCache;
use crate::computation::ComputationOptions;
use crate::config::Config;
use crate::container::{is_executable, search_paths};
use crate::damage::GuestDisk;
use crate::events::EventObserver;
use crate::inspect::{CrashCallback, GuestInspector};
use crate::safe_open::GuestRoot;
use crate::scheduler::preempt::SearchEffort;
use crate::spawn::SpawnError;

tokio::task_local!(static HANDLE: GuestHandle);

/// A handle to the guest of one container start. Clones share their state.
#[derive(Clone, Default)]
pub struct GuestHandle {
    has_sdk: bool,
    /// The container's host name, which may be unknown when the program is loaded.
    hostname: Option<String>,
    /// The words of the commands that may run. Those that name a local program make it visible.
    programs: Arc<[String]>,
    commands: Arc<Mutex<Option<mpsc::Sender<GuestRequest>>>>,
    pub(crate) startup: StartupOptions,
    pub(crate) computation: ComputationOptions,
    timer: Option<SleepFn>,
    pub(crate) cache: Arc<SandboxCache>,
    pub(crate) observer: Option<Arc<dyn EventObserver>>,
    disk: Arc<Mutex<Option<GuestDisk>>>,
    pub(crate) discard: UnsyncedDiscard,
    pub(crate) search_effort: SearchEffort,
    inspector: GuestInspector,
    pub(crate) on_crash: Option<CrashCallback>,
}

/// Sleeps on the host's monotonic clock.
pub type SleepFn = fn(Duration) -> BoxFuture<'static, ()>;

pub type StartupCallback = Arc<dyn Fn(StartupEvent) + Send + Sync>;

/// Progress of a guest's startup.
#[derive(Clone, Copy, Debug)]
pub enum StartupEvent {
    /// A process of the container begins to load code for this duration.
    Loading(Duration),
    /// The processes that have not accepted a connection yet have made this many further intercepted syscalls.
    Syscalls(u32),
    /// The time charged so far and, once the guest listens on a TCP port, the time since its start.
    Total { assumed: Duration, listening: Option<Duration> },
}

/// How the startup of a guest is charged and reported.
#[derive(Clone, Default)]
pub(crate) struct StartupOptions {
    pub(crate) fixed: Option<Duration>,
    callback: Option<StartupCallback>,
    pub(crate) cpu_limit_millis: Option<u64>,
}

impl StartupOptions {
    pub(crate) fn report(&self, event: StartupEvent) {
        if let Some(callback) = &self.callback {
            callback(event);
        }
    }
}

/// A command to run with the guest's user, environment and working directory.
pub struct GuestCommand {
    /// Identifies the command within the run. Health checks, probes and hooks use 0.
    pub id: u32,
    pub args: Vec<String>,
    /// The lines of stdin, without newlines. Default: `/dev/null`.
    pub input: Option<mpsc::Receiver<String>>,
    /// The destinations of the lines of stdout and stderr.
    pub outputs: [StandardOutput; 2],
}

/// The result of a command that exited.
#[derive(Debug)]
pub struct GuestCommandExit {
    pub status: i32,
    /// The `.xml` files that its processes were the last to create, truncate or rename.
    pub xml_files: Vec<WrittenFile>,
}

/// The channel for the result of a command. Dropping the receiver kills the command.
pub(crate) type ExitSender = oneshot::Sender<Result<GuestCommandExit, SpawnError>>;

pub(crate) type CommandRequest = (GuestCommand, ExitSender);

/// A request to a running guest.
pub(crate) enum GuestRequest {
    Run(CommandRequest),
    /// Sends this signal to the main process.
    Signal(i32),
    /// Writes the response to a request of the helper program: its id and its text.
    Respond(String, String),
    /// Queries whether the sandbox has all of these programs.
    FindPrograms(Vec<String>, oneshot::Sender<bool>),
}

impl GuestHandle {
    pub fn new(spec: &ProcessSpec, programs: Arc<[String]>) -> Self {
        let startup =
            StartupOptions { cpu_limit_millis: spec.cpu_limit_millis, ..StartupOptions::default() };
        let hostname = spec.container.hostname.clone();
        Self { has_sdk: spec.has_sdk, hostname, programs, startup, ..Self::default() }
    }

    /// Sets the cache that the guest shares with the others of its run. Default: a new one.
    #[must_use]
    pub fn with_cache(self, cache: Arc<SandboxCache>) -> Self {
        Self { cache, ..self }
    }

    /// Sets the timer for the guest's timeouts. Default: tokio's, which has a resolution of 1 ms.
    #[must_use]
    pub fn with_timer(self, timer: SleepFn) -> Self {
        Self { timer: Some(timer), ..self }
    }

    /// Sets the changes that a power loss discards. Default: [`UnsyncedDiscard::Random`].
    #[must_use]
    pub fn with_discard(self, discard: UnsyncedDiscard) -> Self {
        Self { discard, ..self }
    }

    /// Sets the effort spent on finding preemption points. Default: [`SearchEffort::Low`].
    #[must_use]
    pub fn with_search_effort(self, search_effort: SearchEffort) -> Self {
        Self { search_effort, ..self }
    }

    /// Sets the receiver of the startup time. If set, `fixed` replaces the estimate until the guest
    /// listens on a TCP port.
    #[must_use]
    pub fn with_startup(mut self, fixed: Option<Duration>, callback: StartupCallback) -> Self {
        (self.startup.fixed, self.startup.callback) = (fixed, Some(callback));
        self
    }

    /// Sets the declared computations, and the receiver of undeclared ones.
    #[must_use]
    pub fn with_computation(self, computation: ComputationOptions) -> Self {
        Self { computation, ..self }
    }

    /// Sets the receiver of the events at which failpoints can fire.
    #[must_use]
    pub fn with_observer(self, observer: Arc<dyn EventObserver>) -> Self {
        Self { observer: Some(observer), ..self }
    }

    /// Sets the receiver of the processes that crash.
    #[must_use]
    pub fn with_crash_callback(self, callback: CrashCallback) -> Self {
        Self { on_crash: Some(callback), ..self }
    }

    /// Runs a container's program. A guest that it starts attaches to this handle.
    pub fn scope<F: Future>(self, program: F) -> impl Future<Output = F::Output> {
        HANDLE.scope(self, program)
    }

    /// Returns the inspector of the guest, which need not have started.
    pub fn inspector(&self) -> GuestInspector {
        self.inspector.clone()
    }

    /// Returns true if the program has started a guest.
    pub fn is_attached(&self) -> bool {
        self.commands.lock().is_some()
    }

    /// Runs a command and returns its result, or `None` if the guest exits first. Dropping the
    /// future kills the command and its descendants.
    pub async fn run(&self, command: GuestCommand) -> Option<Result<GuestCommandExit, SpawnError>> {
        let (sender, receiver) = oneshot::channel();
        self.send(GuestRequest::Run((command, sender))).await?;
        receiver.await.ok()
    }

    /// Changes the files of a guest that has exited, and describes the change. `seed` selects the
    /// file and the offsets. Volumes that a running guest among `others` uses are not affected.
    ///
    /// # Errors
    /// Returns a user-facing message if the guest is running or has no matching file.
    pub fn damage(
        &self,
        damage: &FileDamage,
        seed: u64,
        others: &[Self],
    ) -> Result<String, String> {
        if self.is_running() {
            return Err("the container is running; `kill` it or power it off first".to_owned());
        }
        let disk = self.disk.lock().clone().ok_or("the container has not run a real program")?;
        let running = others.iter().filter(|other| other.is_running());
        let running: Vec<_> = running.filter_map(|other| other.disk.lock().clone()).collect();
        disk.damage(damage, seed, &running).map_err(|error| error.to_string())
    }

    /// Removes and returns the changes to the guest's files that the last power loss discarded.
    pub fn take_discarded(&self) -> Vec<DiscardedChange> {
        self.disk.lock().as_ref().map(GuestDisk::take_discarded).unwrap_or_default()
    }

    fn is_running(&self) -> bool {
        self.commands.lock().as_ref().is_some_and(|requests| !requests.is_closed())
    }

    pub(crate) fn set_disk(&self, disk: GuestDisk) {
        *self.disk.lock() = Some(disk);
    }

    /// Returns the handle of the calling guest.
    pub(crate) fn current() -> Self {
        HANDLE.try_get().unwrap_or_default()
    }

    pub(crate) fn timer(&self) -> SleepFn {
        self.timer.unwrap_or(|time| Box::pin(tokio::time::sleep(time)))
    }

    /// Sends a signal to the main process. Does nothing if the guest has exited.
    pub async fn signal(&self, signal: i32) {
        self.send(GuestRequest::Signal(signal)).await;
    }

    /// Responds to a request of the helper program. Does nothing if the guest has exited.
    pub async fn respond(&self, id: String, response: String) {
        self.send(GuestRequest::Respond(id, response)).await;
    }

    /// Returns true if a command in the sandbox would find all of these programs, or `None` if the
    /// guest has exited.
    pub async fn has_programs(&self, names: Vec<String>) -> Option<bool> {
        let (sender, receiver) = oneshot::channel();
        self.send(GuestRequest::FindPrograms(names, sender)).await?;
        receiver.await.ok()
    }

    async fn send(&self, request: GuestRequest) -> Option<()> {
        let requests = self.commands.lock().clone()?;
        requests.send(request).await.ok()
    }

    /// Attaches the calling guest. Prepares its configuration, and returns its request queue.
    pub(crate) fn attach(&self, config: &mut Config) -> mpsc::Receiver<GuestRequest> {
        config.sdk_command_id = config.sdk_command_id.or(self.has_sdk.then_some(0));
        if let Some(name) = &self.hostname {
            config.env.entry("HOSTNAME".to_owned()).or_insert_with(|| name.clone());
            config.container.hostname = Some(name.clone());
        }
        self.programs.iter().for_each(|name| config.add_program(name));
        let (sender, receiver) = mpsc::channel(1);
        *self.commands.lock() = Some(sender);
        receiver
    }
}

/// Returns true if the sandbox of the process `pid` has an executable for each name.
pub(crate) fn has_programs(pid: i32, config: &Config, names: &[String]) -> bool {
    let Ok(root) = GuestRoot::for_process(pid) else {
        return false;
    };
    let search = config.env.get("PATH").map_or("", String::as_str);
    names.iter().all(|name| {
        let mut paths = search_paths(name, &config.directory, search).into_iter();
        paths.any(|path| root.metadata(&path).is_ok_and(|metadata| is_executable(&metadata)))
    })
}
