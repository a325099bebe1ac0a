//! Runs programs, commands and shells on hosts, and sends signals to them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use futures::future::{BoxFuture, TryFutureExt};
use squall_container::HostManager;
use squall_container::hosts::HostId;
use squall_engine::ProcessExit;
use squall_fault::ProcessSignal;
use squall_guest::{Console, GuestHandle};
use squall_host::command::CommandOutput;
use squall_host::launch::{chain, status};
use squall_host::{Files, Host, ProcessSpec, Program};
use squall_record::untrusted::one_line;
use squall_runner::journal::Journal;
use squall_runner::platform::{CommandError, CommandFuture, ContainerCommand, Platform};

use super::SimulatedPlatform;
use crate::run_command::{self, ContainerCommands};

/// Exit status of a command that could not run because its container is not running.
const NOT_RUNNING: i32 = 137;

impl SimulatedPlatform {
    /// Starts a host's process. `is_main` is false for the additional containers of a pod.
    pub(super) fn start_process(
        &self,
        host: HostId,
        program: &Program,
        spec: &ProcessSpec,
        is_main: bool,
    ) {
        let options = &self.options;
        let spec = ProcessSpec { has_sdk: options.has_sdk, ..spec.clone() };
        let guest = GuestHandle::new(&spec, options.command_words.clone())
            .with_cache(self.sandbox_cache.clone())
            .with_discard(options.discard)
            .with_timer(|time| Box::pin(squall_engine::sleep_precisely(time)))
            .with_observer(options.failpoints.observer(host, self.network_of(host), &self.control))
            .with_search_effort(squall_guest::SearchEffort::for_seed(options.seed))
            .with_computation(options.computations.options(&spec.topology.name, &self.control));
        let guest = options.guests.insert(host, self.name(host).into(), guest, &self.control);
        let (guest, program) = if is_main {
            options.startup_times.apply(guest, program, &spec, &self.journal)
        } else {
            (guest, program.clone())
        };

        let files: Vec<_> = spec.files.all().collect();
        if !files.is_empty() {
            self.control.install_files(host, files);
        }

        self.change(host, |host| {
            host.spec = ProcessSpec {
                env: spec.env.clone(),
                files: spec.files.clone(),
                image: spec.image.clone(),
                user: spec.image.as_ref().and(spec.user.clone()),
                working_dir: spec.working_dir.clone(),
                topology: spec.topology.clone(),
                has_sdk: spec.has_sdk,
                ..ProcessSpec::default()
            };
            host.guest = guest.clone();
            let listens = program.info.listens.iter();
            host.listens = listens.map(|(address, _)| address.port()).collect();
        });
        self.apply_http_rules(host);

        let exec = self.exec;
        let state = self.state.clone();
        let policies = self.policies_of(host);
        self.control.start(host, move |handle, shutdown| {
            let handle = policies(handle).with_spec(&spec);
            let env = spec.env;
            let commands = ContainerCommands { host: handle.clone(), env, exec };
            let running = program.start(handle.with_commands(commands), shutdown);
            Box::pin(guest.scope(running).inspect_err(move |error| {
                if let Some(host) = state.lock().hosts.get_mut(&host) {
                    host.status = status(&**error);
                }
            }))
        });
    }

    /// Opens a shell alongside a host's program. The error is a user-facing message.
    pub(crate) fn shell_in_container(
        &self,
        host: HostId,
        console: Console,
    ) -> BoxFuture<'static, Result<(), String>> {
        let spec = self.last_spec(host);
        let policies = self.policies_of(host);
        let shell = self.control.exec(host, move |handle| {
            let handle = policies(handle);
            let shell = squall_guest::shell(handle.with_spec(&spec), spec, console);
            Box::pin(async move { shell.await.map_err(|error| chain(&error)) })
        });
        Box::pin(async move {
            let not_running =
                || Err("its program is not running, or exited during the session".to_owned());
            shell.await.unwrap_or_else(not_running)
        })
    }

    /// Opens a shell that shares a client's network stack.
    pub(crate) fn shell_on_client(
        &self,
        client: HostId,
        console: Console,
    ) -> BoxFuture<'static, Result<(), String>> {
        let shell_host = self.join_host(client, &self.name(client), None);
        self.control.start(shell_host, move |handle, _| {
            let shell = squall_guest::shell(handle, ProcessSpec::default(), console);
            Box::pin(async move { Ok(shell.await?) })
        });
        let exit = self.control.exit(shell_host);
        Box::pin(async move {
            match exit.await {
                ProcessExit::Returned(result) => result,
                ProcessExit::Killed => Err("the host was powered off".to_owned()),
            }
        })
    }

    /// Sends a signal other than SIGKILL to a host's main process.
    pub(super) fn signal_main(
        &self,
        host: HostId,
        signal: ProcessSignal,
        is_graceful_shutdown: bool,
    ) {
        let guest = self.guest(host);
        let spec = self.last_spec(host);
        let control = self.control.clone();
        let delivery = self.control.exec(host, move |handle| {
            Box::pin(async move {
                if guest.is_attached() {
                    guest.signal(signal.number()).await;
                } else if !is_graceful_shutdown {
                    run_command::report_unobserved(&handle, &spec, &signal.to_string());
                }
                !guest.is_attached() && signal.is_termination() // true: request a shutdown
            })
        });
        tokio::spawn(async move {
            if delivery.await == Some(true) {
                control.terminate(host);
            }
        });
    }

    /// Returns the handle to the guest of the host's most recently started program.
    pub(super) fn guest(&self, host: HostId) -> GuestHandle {
        self.lock().hosts.get(&host).map(|host| host.guest.clone()).unwrap_or_default()
    }

    /// Runs a health check, probe or hook alongside a host's program. Its output is not logged, but
    /// the last line of a failure is recorded, with `label`.
    pub(super) fn run_check(
        &self,
        host: HostId,
        guest: GuestHandle,
        label: String,
        mut command: Vec<String>,
        prepare: fn(&mut Host, &mut [String]),
    ) -> BoxFuture<'static, CommandOutput> {
        let spec = self.last_spec(host);
        let exec = self.exec;
        let policies = self.policies_of(host);
        let mut report = CheckReport {
            journal: self.journal.clone(),
            host: self.name(host),
            at: self.control.now(),
            started: Instant::now(),
            label,
            failure: Some("did not finish".to_owned()),
        };
        self.journal.record_probe_start(report.at);
        let status = self.control.exec(host, move |handle| {
            let mut handle = policies(handle).with_spec(&spec);
            prepare(&mut handle, &mut command);
            Box::pin(async move { run_command::check(&handle, &guest, exec, &spec, command).await })
        });
        Box::pin(async move {
            let output = status.await.flatten();
            report.finish(output.as_ref());
            output.unwrap_or_else(|| CommandOutput::status(NOT_RUNNING))
        })
    }

    /// Returns the spec of the host's most recently started program, without its arguments.
    fn last_spec(&self, host: HostId) -> ProcessSpec {
        let state = self.lock();
        let empty = || ProcessSpec { files: Files::none(), ..ProcessSpec::default() };
        state.hosts.get(&host).map_or_else(empty, |host| host.spec.clone())
    }

    /// Implements [`Platform::run_command`].
    pub(super) fn start_command(&self, host: HostId, command: ContainerCommand) -> CommandFuture {
        let spec = self.last_spec(host);
        let exec = self.exec;
        let guest = self.guest(host);
        let journal = self.journal.clone();
        let id = command.id;
        let has_started = Arc::new(AtomicBool::new(false));
        let started = has_started.clone();
        let policies = self.policies_of(host);
        let running = (!command.is_auxiliary).then(|| self.options.hosts.begin_command(host));
        let result = self.control.exec(host, move |handle| {
            let handle = policies(handle);
            started.store(true, Ordering::Relaxed);
            Box::pin(async move {
                let handle = handle.with_spec(&spec);
                if guest.is_attached() {
                    let run = run_command::in_guest(&handle, &guest, spec.image.is_some(), command);
                    run.await.map(|(output, xml_files)| {
                        journal.record_xml_files(id, xml_files);
                        output
                    })
                } else {
                    run_command::in_emulated_shell(&handle, exec, &spec, command).await
                }
            })
        });
        Box::pin(async move {
            let result = result.await;
            drop(running);
            match result {
                Some(result) => result,
                None if has_started.load(Ordering::Relaxed) => Err(CommandError::ContainerStopped),
                None => Err(CommandError::NotRunning),
            }
        })
    }
}

/// Records the failure of a check when it is dropped, which also happens at the caller's timeout.
struct CheckReport {
    journal: Arc<Journal>,
    host: Arc<str>,
    at: Duration,
    started: Instant,
    label: String,
    failure: Option<String>,
}

impl CheckReport {
    /// `output` is `None` if the container is not running.
    fn finish(&mut self, output: Option<&CommandOutput>) {
        self.failure = output.filter(|output| output.status != 0).map(|output| {
            let last =
                output.stdout.lines().chain(output.stderr.lines()).rfind(|it| !it.is_empty());
            format!("failed with status {}: {}", output.status, last.unwrap_or("no output"))
        });
    }
}

impl Drop for CheckReport {
    fn drop(&mut self) {
        /// Reports show less than this, after they have masked the text.
        const CHARS_MAX: usize = 1_000;
        let end = self.at + self.started.elapsed();
        self.journal.record_probe_end(self.at, end, self.failure.is_some());
        if let Some(failure) = &self.failure {
            let text = format!("a health check or hook {failure} ({})", self.label);
            self.journal.record_unlogged_error(self.at, &self.host, &one_line(&text, CHARS_MAX));
        }
    }
}
