//! The default property `no-unexpected-exit`.

use squall_check::targets::is_called;
use squall_record::ContactKind::{self, Failure, Listen, Response};
use squall_record::{
    Contact, FaultEffects, ProcessExit, ProcessLife, RunRecord, Terminator, TimedEvent,
};
use squall_scenario::file::Located;

use super::defaults::{Observation, crash_signal};

/// Classifies the exits that no step caused. Containers that match `strict` may not exit at all.
pub(super) fn observe<'a>(
    record: &RunRecord,
    effects: &FaultEffects<'a>,
    strict: &[Located<String>],
) -> Vec<Observation<'a>> {
    let own = effects.processes.iter().filter(|it| it.terminator != Some(Terminator::Step));
    let observations = own.filter_map(|process| {
        let (container, exit) = (process.container, process.exit?);
        let is_strict = strict.iter().any(|pattern| is_called(record, container.as_str(), pattern));
        let case = ExitCase { record, effects, process, exit };
        let (holds, why) = match (process.terminator, exit.status) {
            (Some(Terminator::Probe), _) if is_strict => {
                (Some(false), ", because its probe failed".to_owned())
            }
            _ if is_strict => (Some(false), ", although no step stopped it".to_owned()),
            (None, 0) => case.success()?,
            (None, status) if crash_signal(status).is_none() => case.failure(),
            _ => return None,
        };
        let detail = format!("{container} exited with status {}{why}", exit.status);
        Some(Observation {
            container,
            at_us: exit.at_us,
            exit_status: Some(exit.status),
            holds,
            detail,
        })
    });
    observations.collect()
}

struct ExitCase<'a> {
    record: &'a RunRecord,
    effects: &'a FaultEffects<'a>,
    process: &'a ProcessLife<'a>,
    exit: ProcessExit,
}

impl ExitCase<'_> {
    /// Classifies a non-zero exit, and returns the end of its description.
    fn failure(&self) -> (Option<bool>, String) {
        let Self { record, effects, process, exit } = self;
        let up_us = record.summary.phases.first().map_or(0, |phase| phase.from_ms * 1000);
        let affecting = effects.affecting(process);
        if !exit.is_restarted {
            let cause = affecting.or_else(|| effects.preceding(process)).map(after);
            (Some(false), format!("{} and was not restarted", cause.unwrap_or_default()))
        } else if let Some(signal) = process.signal {
            (affecting.is_none().then_some(false), format!(" after it received {signal}"))
        } else if let Some(fault) = affecting {
            (Some(true), after(fault))
        } else if exit.at_us < up_us {
            (Some(true), " while the system was starting".to_owned())
        } else if record.contacts.is_none() {
            (None, format!(", and the cause cannot be observed {}", record.summary.platform))
        } else if let Some(Contact { peer, .. }) = self.unavailable_dependency() {
            (Some(true), format!(" before it could connect to {peer}"))
        } else if !self.has(Listen) && self.is_server() {
            (Some(true), " before it listened on a port".to_owned())
        } else if let Some(fault) =
            effects.preceding(process).filter(|_| !self.has(Listen) && !self.has(Response))
        {
            (Some(true), format!(" when it was started{}", after(fault)))
        } else if let Some(fault) = effects.influencing(process) {
            (
                None,
                format!("{}, which affected this process indirectly or not at all", after(fault)),
            )
        } else {
            (Some(false), ", although no fault affected it".to_owned())
        }
    }

    /// Classifies a final exit with status 0, unless the container has evidently completed its work.
    fn success(&self) -> Option<(Option<bool>, String)> {
        let Self { effects, process, exit, .. } = self;
        // Kubernetes restarts all containers except those of jobs.
        let is_job =
            effects.pods.get(process.container.as_str()).is_some_and(|pod| pod.node.is_some());
        let affecting = effects.affecting(process);
        let fault = affecting
            .or_else(|| effects.preceding(process))
            .filter(|_| !exit.is_restarted && !is_job)?;
        let last =
            effects.contacts(process).filter(|it| matches!(it.kind, Failure | Response)).last();
        let duration_us = exit.at_us - process.started_us;
        // A job takes at least as long as an attempt that was interrupted.
        let is_premature = effects.processes.iter().any(|it| {
            it.container == process.container && it.ended_us() - it.started_us > duration_us
        });
        let is_disconnected = affecting.is_some() && last.is_some_and(|it| it.kind == Failure);
        (self.is_server() || is_disconnected || is_premature).then(|| {
            let holds = (self.is_server() && !self.has(Listen)).then_some(false);
            (
                holds,
                format!("{} and was not restarted, so the fault may have ended it", after(fault)),
            )
        })
    }

    /// Returns a failed contact with a peer that never responded to this process, but to a later one.
    fn unavailable_dependency(&self) -> Option<&Contact> {
        self.effects.contacts(self.process).filter(|it| it.kind == Failure).find(|failure| {
            let responses = self.record.contacts.iter().flatten().filter(|it| {
                (it.kind, &it.host, &it.peer) == (Response, &failure.host, &failure.peer)
            });
            let first_us = responses.map(|it| it.at_us).find(|us| *us >= self.process.started_us);
            first_us > Some(self.exit.at_us)
        })
    }

    fn has(&self, kind: ContactKind) -> bool {
        self.effects.contacts(self.process).any(|it| it.kind == kind)
    }

    /// Returns true if any process of the container listened on a port.
    fn is_server(&self) -> bool {
        let mut contacts = self.record.contacts.iter().flatten();
        contacts.any(|it| it.kind == Listen && it.host == *self.process.container)
    }
}

fn after(fault: &TimedEvent) -> String {
    format!(" after `{}: {}`", fault.host, fault.event)
}
