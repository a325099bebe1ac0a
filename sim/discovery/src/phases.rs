//! Writes the phases of the default scenario that follow the baseline.

use squall_learn::DerivedWorkload;

use crate::text::{CHECK_S, quote};

/// Duration of the burst of writes before a step.
const BURST_MS: u64 = 40;

/// The number of writes that the concurrent users of a collection send together.
const CONCURRENT_WRITES: u32 = 24;

/// A phase with a fault. Phases that allow and check the recovery follow it.
#[derive(Default)]
pub(crate) struct FaultPhase {
    pub(crate) name: String,
    /// The keys of each step, with its time since the first one in seconds.
    pub(crate) steps: Vec<(u64, String)>,
    /// The time from the first step until the recovery starts.
    pub(crate) duration_s: u64,
    /// Whether the steps start without a burst of writes before them.
    pub(crate) omits_burst: bool,
    /// The workload whose rollout must complete before the recovery starts.
    pub(crate) rollout: Option<String>,
}

pub(crate) struct PhaseWriter<'a> {
    /// Empty if the scenario sends no writes.
    pub(crate) writes: &'a DerivedWorkload,
    /// The time of a phase's first step. The requests of the previous phase complete before it.
    pub(crate) start_s: u64,
    pub(crate) recovery_s: u64,
}

impl FaultPhase {
    pub(crate) fn new(name: String, step: &str, duration_s: u64) -> Self {
        Self { name, ..Self::default() }.then(0, step.to_owned(), duration_s)
    }

    /// Adds a last step.
    pub(crate) fn then(mut self, at_s: u64, step: String, duration_s: u64) -> Self {
        self.steps.push((at_s, step));
        Self { duration_s: at_s + duration_s, ..self }
    }
}

impl PhaseWriter<'_> {
    pub(crate) fn fault(&self, phase: &FaultPhase) -> String {
        let (name, writers, recovery_s) = (&phase.name, &self.writes.writers, self.recovery_s);
        let rest_s = phase.duration_s + if phase.rollout.is_some() { 0 } else { recovery_s };
        let (quoted, length_s) = (quote(name), self.start_s + rest_s);
        let mut text = format!("  - phase: {quoted}\n    for: {length_s}s\n    steps:\n");
        // A single writer resumes at a lower rate, which compensates for the cost of the bursts.
        let resumed = if writers.len() == 1 { "1s" } else { "on" };
        let (burst, on) = (load(writers, "1ms"), load(writers, resumed));
        for (offset_s, step) in &phase.steps {
            let (at_s, has_burst) = (self.start_s + offset_s, !phase.omits_burst && !on.is_empty());
            let (burst_ms, step) = (at_s * 1000 - BURST_MS, format!("- {{at: {at_s}s, {step}}}"));
            let steps = format!(
                "- {{at: {burst_ms}ms, load: {{{burst}}}}} # so that the fault interrupts a write
      {step}
      - {{at: {at_s}s, load: {{{on}}}}}"
            );
            text += &format!("      {}\n", if has_burst { steps } else { step });
        }
        let [wait, settle, recovery] =
            ["wait for", "settle after", "recovery after"].map(|it| quote(&format!("{it} {name}")));
        if let Some(workload) = phase.rollout.as_deref().map(quote) {
            text += &format!("  - phase: {wait}\n    wait: {{rollout: {workload}, within: 15m}}\n");
            text += &format!("  - phase: {settle}\n    for: {recovery_s}s\n");
        }
        text + &format!("  - {{phase: {recovery}, for: {CHECK_S}s, expect: {{success: 100%}}}}\n")
    }

    /// Returns the phases in which several users write at once, and those writes are read back.
    pub(crate) fn concurrent_writes(&self) -> String {
        let DerivedWorkload { concurrent_writers: writers, readers, .. } = self.writes;
        let (on, off, read) = (load(writers, "on"), load(writers, "off"), load(readers, "on"));
        let phases = format!(
            "  # Writes may be rejected here, but those that are acknowledged must not overwrite each other.
  - {{phase: concurrent writes, requests: {CONCURRENT_WRITES}, load: {{{on}}}}}
  - {{phase: read after concurrent writes, requests: 1, load: {{{off}, {read}}}}}\n"
        );
        if on.is_empty() { on } else { self.without_load("concurrent writes", &phases) }
    }

    /// Returns the phases that show which writes have survived the faults so far. They read twice,
    /// because the first read may find that its session has expired.
    pub(crate) fn read_back(&self, name: &str) -> String {
        let read = load(&self.writes.readers, "on");
        self.without_load(name, &format!("  - {{phase: {name}, requests: 2, load: {{{read}}}}}\n"))
    }

    fn without_load(&self, name: &str, phases: &str) -> String {
        let idle = load(self.writes.concurrent_writers.iter().chain(&self.writes.readers), "off");
        format!(
            "  - {{phase: pause for {name}, for: 1s, load: off}}
{phases}  - {{phase: resume after {name}, for: 1s, load: on, steps: [{{load: {{{idle}}}}}]}}\n"
        )
    }
}

/// Returns the entries of a `load` mapping.
fn load<'a>(clients: impl IntoIterator<Item = &'a String>, load: &str) -> String {
    Vec::from_iter(clients.into_iter().map(|name| format!("{name}: {load}"))).join(", ")
}
