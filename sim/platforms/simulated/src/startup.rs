//! Applies `system.startup` to the programs of a run, and reports the assumed startup times.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use squall_guest::{GuestHandle, StartupEvent};
use squall_host::{Mutex, ProcessSpec, Program};
use squall_record::{ContainerInfo, Implementation, Startup};
use squall_runner::journal::Journal;
use squall_scenario::ScenarioPlan;
use tokio::time::{Instant, sleep_until};

/// The report's notes omit shorter estimates.
const NOTED_MIN_MS: u64 = 100;

/// A program has started once it has loaded no code for this long.
const LOADING_GAP: Duration = Duration::from_millis(100);
/// Limit on the wait for a program that keeps loading code, such as a shell loop.
const LOADING_MAX: Duration = Duration::from_secs(30);

/// The typical CPU time of an intercepted syscall, including the computation before it.
const SYSCALL_COST: Duration = Duration::from_micros(30);

/// Maximum number of services in the note.
const NOTED_MAX: usize = 2;

/// The startup times that a scenario sets.
#[derive(Default)]
pub(crate) struct StartupTimes {
    fixed: BTreeMap<String, Duration>,
    containers: Vec<ContainerInfo>,
    /// The latest time until which any program is known to load code.
    loading_until: Arc<Mutex<Option<Instant>>>,
}

impl StartupTimes {
    pub(crate) fn new(plan: &ScenarioPlan) -> Self {
        let fixed = plan.scenario.system.startup.iter();
        Self {
            fixed: fixed.map(|(service, time)| (service.clone(), time.value)).collect(),
            containers: plan.outline.containers.clone(),
            loading_until: Arc::default(),
        }
    }

    /// Configures the startup of a service's main container. Returns its guest handle and program.
    pub(crate) fn apply(
        &self,
        guest: GuestHandle,
        program: &Program,
        spec: &ProcessSpec,
        journal: &Arc<Journal>,
    ) -> (GuestHandle, Program) {
        let fixed = self.fixed.get(&spec.topology.name).copied();
        let service = spec.topology.name.clone();
        let journal = journal.clone();
        let loading_until = self.loading_until.clone();
        let report = move |event| match event {
            StartupEvent::Loading(time) => {
                let mut until = loading_until.lock();
                *until = until.max(Instant::now().checked_add(time));
                journal.add_start_cost(time);
            }
            StartupEvent::Syscalls(count) => journal.add_start_cost(SYSCALL_COST * count),
            StartupEvent::Total { assumed, listening } => {
                let millis = |time: Duration| time.as_millis() as u64;
                let assumed_ms = millis(assumed);
                let listening_ms = listening.map(millis);
                journal.record_startup(&service, Startup { assumed_ms, listening_ms });
            }
        };
        match fixed {
            // A guest waits inside its sandbox, so that commands can run there in the meantime.
            Some(time) if !self.is_guest(spec) => {
                report(StartupEvent::Loading(time));
                report(StartupEvent::Total { assumed: time, listening: Some(time) });
                (guest, delayed(program.clone(), time))
            }
            _ => (guest.with_startup(fixed, Arc::new(report)), program.clone()),
        }
    }

    /// Waits until no program is loading code. A container without a health check is ready before
    /// that, and the first phase would begin with failed requests.
    pub(crate) async fn wait_until_loaded(&self) {
        let limit = Instant::now() + LOADING_MAX;
        while Instant::now() < limit {
            let until = self.loading_until.lock().map(|until| until + LOADING_GAP);
            match until.filter(|until| *until > Instant::now()) {
                Some(until) => sleep_until(until).await,
                None => return,
            }
        }
    }

    /// Returns a note that lists the longest assumed startup times, if any are significant.
    pub(crate) fn note(&self, startups: &BTreeMap<String, Startup>) -> Option<String> {
        let mut all = Vec::from_iter(startups);
        all.sort_by_key(|(_, it)| std::cmp::Reverse(it.assumed_ms));
        let times = all.into_iter().filter_map(|(service, Startup { assumed_ms, .. })| {
            let source = if self.fixed.contains_key(service) { "set" } else { "estimated" };
            let seconds = *assumed_ms as f64 / 1e3;
            (*assumed_ms >= NOTED_MIN_MS).then(|| format!("{service} {seconds:.1} s ({source})"))
        });
        let times =
            squall_record::untrusted::list_names(Vec::from_iter(times).into_iter(), NOTED_MAX);
        (!times.is_empty())
            .then(|| format!("assumed startup time: {times}; change it with `system.startup`"))
    }

    fn is_guest(&self, spec: &ProcessSpec) -> bool {
        let topology = &spec.topology;
        let is_installed = |container: &ContainerInfo| {
            let is_same = match container.name.rsplit_once('/') {
                Some((workload, _)) => {
                    workload == topology.name && container.image.as_ref() == Some(&topology.base)
                }
                None => container.name == topology.name,
            };
            is_same && container.implementation == Implementation::RealProgram
        };
        spec.image.is_some() || self.containers.iter().any(is_installed)
    }
}

/// Returns a program that starts after `time`, unless it is stopped before.
fn delayed(program: Program, time: Duration) -> Program {
    Program::new(program.info.clone(), move |host, shutdown| {
        let program = program.clone();
        async move {
            tokio::select! {
                biased;
                () = shutdown.requested() => return Ok(()),
                () = tokio::time::sleep(time) => {}
            }
            program.start(host, shutdown).await
        }
    })
}
