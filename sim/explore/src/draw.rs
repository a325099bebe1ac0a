//! Fault schedules drawn from a seed, within the budget that a phase of the scenario sets.
//!
//! The result is a plain scenario with steps: what is run, recorded, shrunk and written. Every
//! fault is over when its phase is, so the phases that follow can demand that all is well.
//!
//! Swarm testing (Groce et al., ISSTA 2012): each seed does without a random half of the kinds of
//! faults and of the services, and has a density of its own. Runs differ more from each other than
//! if each had a little of everything; a fault that hides another is absent from every second run.

mod fault;

use std::time::Duration;

use squall_fault::SeededRandom;
use squall_host::pattern;
use squall_story::OutlineUnit;
use squall_story::file::explore::{ExploreBudget, ExploreFault};
use squall_story::file::{Scenario, ScenarioStep};

use crate::facts::SystemFacts;
use fault::{DrawnFault, FaultVictim};

/// How often another fault is drawn for an instant at which the first does not fit the budget.
const TRIES: u32 = 8;

/// How far apart faults begin, in lengths of a fault: from a few to always the next.
const DENSITIES: [f64; 3] = [3.0, 1.0, 0.3];

/// What one fault begins, such as an election, another one can spoil if it comes before that is over.
const HEARTBEAT: Duration = Duration::from_secs(1);

/// Between two faults that change the same of a container: a machine that has its power back takes
/// a moment to boot, and before that there is no process to pause.
const APART: Duration = Duration::from_secs(1);

/// Faults are not closer than this part of a phase; a schedule that nobody can read helps nobody.
const FAULTS_MAX: u32 = 100;

/// The scenario with the faults that this seed draws, and without any budget.
pub fn draw(scenario: &Scenario, facts: &SystemFacts, seed: u64) -> Scenario {
    let mut drawn = scenario.clone();
    for (phase, steps) in drawn.phases.iter_mut().zip(steps(scenario, facts, seed)) {
        phase.explore = None;
        phase.steps.extend(steps);
        // Stable: what the file says comes before what was drawn for the same instant.
        phase.steps.sort_by_key(|step| step.at);
    }
    drawn
}

/// The faults that this seed draws, as the steps of each phase.
pub fn steps(scenario: &Scenario, facts: &SystemFacts, seed: u64) -> Vec<Vec<ScenarioStep>> {
    let phases = scenario.phases.iter().enumerate();
    let steps = phases.map(|(number, phase)| {
        // A phase of unknown length has no budget: its reader has seen to that.
        let Some((budget, lasts)) = phase.explore.as_ref().zip(phase.length.fixed()) else {
            return Vec::new();
        };
        let mut random = SeededRandom::new(seed, &format!("faults of phase {number}"));
        let faults = schedule(budget, lasts, facts, &mut random).into_iter();
        let step = |fault: DrawnFault| ScenarioStep {
            line: phase.name.line,
            at: fault.from,
            lasts: fault.act.can_last().then_some(fault.to - fault.from),
            act: fault.act,
        };
        faults.map(step).collect()
    });
    steps.collect()
}

fn schedule(
    budget: &ExploreBudget,
    lasts: Duration,
    facts: &SystemFacts,
    random: &mut SeededRandom,
) -> Vec<DrawnFault> {
    let wanted = |name: &str| {
        let mut patterns = budget.services.iter();
        budget.services.is_empty() || patterns.any(|pattern| pattern::text(&pattern.value, name))
    };
    // Roles and jobs are drawn only by their names: `*` speaks of services, and a job is over by then as a rule.
    let is_named = |name: &str| budget.services.iter().any(|wanted| wanted.value == name);
    let is_drawn = |s: &&OutlineUnit| if s.is_job { is_named(&s.name) } else { wanted(&s.name) };
    let services = facts.services.iter().filter(is_drawn);
    let roles = facts.roles.iter().filter(|role| is_named(&role.name));
    let victims = services.map(FaultVictim::Service).chain(roles.map(FaultVictim::Role));
    let victims: Vec<FaultVictim<'_>> = victims.collect();
    let victims = random.swarm(&victims);
    let can_befall = |kind: &ExploreFault| match kind {
        ExploreFault::PowerOff => !facts.shares_machines,
        // It befalls everybody.
        ExploreFault::Split => budget.services.is_empty(),
        _ => true,
    };
    let kinds: Vec<ExploreFault> = budget.faults.iter().copied().filter(can_befall).collect();
    let kinds = random.swarm(&kinds);
    let (shortest, longest) = budget.last;
    let gap = (shortest + longest).mul_f64(random.choose(&DENSITIES));
    let gap = gap.max(lasts / FAULTS_MAX);
    let mut faults: Vec<DrawnFault> = Vec::new();
    if victims.is_empty() || kinds.is_empty() {
        return faults;
    }
    let mut at = Duration::ZERO;
    // The first comes early, so that a run without any is rare.
    let mut within = gap.min(lasts / 2);
    for _ in 0..2 * FAULTS_MAX {
        at = readable(at + within.mul_f64(random.unit()));
        within = gap;
        if at + shortest > lasts {
            break;
        }
        for _ in 0..TRIES {
            let victim = random.choose(&victims);
            let kind = random.choose(&kinds);
            let length = match kind {
                ExploreFault::Reset => Duration::ZERO,
                _ => length(shortest, longest, random).min(lasts - at),
            };
            let fault = fault::draw(kind, victim, facts, at, length, random);
            if fits(&fault, &faults, budget, facts) {
                faults.push(fault);
                if budget.at_once > 1 && random.coin() {
                    within = gap.min(HEARTBEAT);
                }
                break;
            }
        }
    }
    faults
}

/// Whether the budget has room for one more fault. Faults come in the order in which they begin,
/// so whatever overlaps the new one is still there when it begins.
fn fits(
    new: &DrawnFault,
    others: &[DrawnFault],
    budget: &ExploreBudget,
    facts: &SystemFacts,
) -> bool {
    let present = others.iter().filter(|other| other.to >= new.from);
    if present.count() >= budget.at_once as usize {
        return false;
    }
    let mut lately = others.iter().filter(|other| other.to + APART >= new.from);
    if lately.any(|other| other.is_confused_with(new)) {
        return false;
    }
    let felt = others.iter().filter(|other| other.to + budget.rest >= new.from);
    let felt: Vec<&DrawnFault> = felt.chain([new]).collect();
    budget.alive.0.iter().all(|(pattern, wanted)| {
        let group = facts.services.iter().filter(|s| pattern::text(&pattern.value, &s.name));
        let containers = group.flat_map(|service| &service.pods);
        let containers: Vec<&String> = containers.collect();
        let befallen = |c: &&&String| felt.iter().any(|fault| fault.befalls.contains(c));
        let well = containers.iter().filter(|c| !befallen(c)).count();
        // Of a role nobody knows yet who has it: at worst each time one that is well.
        let can_befall = |fault: &&&DrawnFault| containers.iter().any(|c| fault.one_of.contains(c));
        well >= *wanted as usize + felt.iter().filter(can_befall).count()
    })
}

/// Between the shortest and the longest, the short ones as likely as the long ones.
fn length(shortest: Duration, longest: Duration, random: &mut SeededRandom) -> Duration {
    let (low, high) = (shortest.as_secs_f64(), longest.as_secs_f64());
    let drawn = low * (high / low).powf(random.unit());
    readable(Duration::from_secs_f64(drawn)).clamp(shortest, longest)
}

/// A time that people can read: two digits or three, also in minutes.
fn readable(time: Duration) -> Duration {
    let grain_ms = match time.as_millis() {
        0..100 => 1,
        100..1_000 => 10,
        1_000..100_000 => 100,
        _ => 1_000,
    };
    let grain = Duration::from_millis(grain_ms);
    let whole = time.as_nanos() / grain.as_nanos();
    grain * u32::try_from(whole).unwrap_or(u32::MAX)
}
