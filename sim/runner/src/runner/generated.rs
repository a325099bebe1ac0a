//! Connects a generated workload to the containers and the journal of a run.

use std::time::Duration;

use futures::future::BoxFuture;
use squall_check::verdict::Check;
use squall_container::hosts::HostId;
use squall_record::{Fault, PropertyKind};
use squall_scenario::file::GeneratedWorkload;
use squall_workload::generated::{
    ClientCommand, ServingFailure, Workload, WorkloadEnd, WorkloadEnvironment,
};
use squall_workload::recorder::ReportedOperation;
use tokio::sync::mpsc;

use super::Runner;
use super::commands::containers;
use super::library_host::LibraryHost;
use crate::platform::{CommandError, ContainerCommand, LineFilter};

/// The name of the clients in the log.
const LABEL: &str = "client";

/// See [`Workload::set_up`].
pub(super) async fn set_up<'a>(
    runner: &'a Runner,
    config: &'a GeneratedWorkload,
    library_host: Option<HostId>,
) -> Result<Workload<'a>, String> {
    let library = match config.library_client.clone().zip(library_host) {
        Some((client, host)) => Some(LibraryHost::start(&*runner.platform, host, client).await?),
        None => None,
    };
    let environment = Box::new(RunEnvironment { runner, config, library });
    Workload::set_up(environment, config, runner.seed, runner.scenario.system.startup_timeout).await
}

/// Records the results of `nodes-serve` and `operations-complete`.
pub(super) fn record_end(runner: &Runner, end: WorkloadEnd) {
    let properties = &mut runner.journal.reports().properties;
    if runner.scenario.default_properties.nodes_serve {
        let state = properties.entry(Check::NodesServe.name(), PropertyKind::Default);
        match end.serving_failure {
            None => {}
            Some(ServingFailure::Inconclusive(reason)) => state.mark_inconclusive(reason),
            Some(ServingFailure::Violation { detail, example, symptom }) => {
                state.evaluate(false, detail, example, Some(symptom));
            }
        }
    }
    if let Some(reason) = end.untested_reason {
        let state = properties.entry(Check::OperationsComplete.name(), PropertyKind::Default);
        state.mark_inconclusive(reason);
    }
}

struct RunEnvironment<'a> {
    runner: &'a Runner,
    config: &'a GeneratedWorkload,
    library: Option<LibraryHost>,
}

impl WorkloadEnvironment for RunEnvironment<'_> {
    fn now(&self) -> Duration {
        self.runner.platform.now()
    }

    fn sleep_precisely(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.runner.platform.sleep_precisely(duration)
    }

    /// A node has the name of its service, or that of its container if the service has several.
    fn nodes(&self) -> Vec<String> {
        let Self { runner, config, .. } = self;
        let services = runner.outline.units.iter().filter(|unit| config.is_node(&unit.name));
        let names = services.flat_map(|unit| match unit.pods.as_slice() {
            [_] => vec![unit.name.clone()],
            _ => {
                let all = containers(runner, &unit.name).unwrap_or_default();
                all.into_iter().map(|(name, _)| name.to_string()).collect()
            }
        });
        names.collect()
    }

    fn faults(&self) -> Vec<Fault> {
        let journal = &self.runner.journal;
        journal.with(|events, _| events.iter().filter_map(|it| it.event.fault()).cloned().collect())
    }

    fn start_client(
        &self,
        input: mpsc::Receiver<String>,
        take_line: LineFilter,
    ) -> Result<ClientCommand, CommandError> {
        if let Some(library) = &self.library {
            let id = self.runner.journal.reports().add_command(LABEL);
            let container = self.config.service.as_str().into();
            return Ok(ClientCommand { container, id, exit: library.spawn(id, input, take_line) });
        }
        let all = containers(self.runner, &self.config.service)?;
        let (container, host) = all.into_iter().next().ok_or(CommandError::NotRunning)?;
        let id = self.runner.journal.reports().add_command(LABEL);
        let command = ContainerCommand {
            id,
            args: self.config.client.clone(),
            is_auxiliary: false,
            input: Some(input),
            stdout_filter: Some(take_line),
        };
        let exit = self.runner.platform.run_command(host, command);
        Ok(ClientCommand { container, id, exit })
    }

    fn log(&self, command: &ClientCommand, text: &str) {
        let host = command.container.as_str();
        self.runner.journal.record_output(self.now(), host, command.id, text, None);
    }

    fn record(&self, operation: ReportedOperation) {
        self.runner.journal.reports().add_operation(operation);
    }

    fn add_note(&self, note: String) {
        self.runner.journal.add_note(note);
    }

    fn reject_client(&self, reason: &str) {
        self.runner.journal.add_unsupported(&self.config.service, reason);
    }
}
