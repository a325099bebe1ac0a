//! Generates fault schedules from a seed, within each phase's `explore` budget.
//!
//! The result is an ordinary scenario with explicit steps, which can be run, recorded, shrunk and
//! saved. Every fault ends with its phase, so later phases can expect a healthy system.
//!
//! This uses swarm testing (Groce et al., ISSTA 2012): each seed omits a random half of the fault
//! kinds and services, and picks its own fault density. Runs are more diverse than with a uniform
//! mix, and a fault that masks another is absent from half of them.

mod fault;

use std::time::Duration;

use squall_fault::SeededRandom;
use squall_host::pattern;
use squall_scenario::OutlineUnit;
use squall_scenario::file::explore::{ExploreBudget, ExploreFault};
use squall_scenario::file::{Scenario, ScenarioStep};

use crate::layout::SystemLayout;
use fault::{FaultVictim, GeneratedFault};

/// Maximum attempts to generate a fault that satisfies the `explore` limits at a given start time.
const TRIES: u32 = 8;

/// Mean gaps between fault starts, as multiples of the mean fault duration: from sparse to
/// overlapping.
const DENSITIES: [f64; 3] = [3.0, 1.0, 0.3];

/// Maximum delay between a fault and a follow-up fault. It is short so that the follow-up can
/// disrupt recovery from the first, such as an election.
const HEARTBEAT: Duration = Duration::from_secs(1);

/// Minimum gap between two faults that change the same part of a container,
/// such as its process. For example, a host must boot after a power loss before its process can be
/// paused.
const SAME_ASPECT_GAP: Duration = Duration::from_secs(1);

/// Approximate maximum number of faults per phase, so that schedules stay readable.
const FAULTS_MAX: u32 = 100;

/// Returns the scenario with each `explore` setting replaced by the faults generated from `seed`.
pub fn generate(scenario: &Scenario, facts: &SystemLayout, seed: u64) -> Scenario {
    let mut drawn = scenario.clone();
    for (phase, steps) in drawn.phases.iter_mut().zip(steps(scenario, facts, seed)) {
        phase.explore = None;
        phase.steps.extend(steps);
        // The sort is stable, so at equal times explicit steps precede generated ones.
        phase.steps.sort_by_key(|step| step.at);
    }
    drawn
}

/// Returns the steps generated from `seed` for each phase.
pub fn steps(scenario: &Scenario, facts: &SystemLayout, seed: u64) -> Vec<Vec<ScenarioStep>> {
    let phases = scenario.phases.iter().enumerate();
    let steps = phases.map(|(number, phase)| {
        // The parser rejects a budget on a phase without a fixed duration.
        let Some((budget, lasts)) = phase.explore.as_ref().zip(phase.length.fixed()) else {
            return Vec::new();
        };
        let mut random = SeededRandom::new(seed, &format!("faults of phase {number}"));
        let faults = schedule(budget, lasts, facts, &mut random).into_iter();
        let step = |fault: GeneratedFault| ScenarioStep {
            line: phase.name.line,
            at: fault.from,
            duration: fault.act.can_be_undone().then_some(fault.to - fault.from),
            action: fault.act,
        };
        faults.map(step).collect()
    });
    steps.collect()
}

fn schedule(
    budget: &ExploreBudget,
    lasts: Duration,
    facts: &SystemLayout,
    random: &mut SeededRandom,
) -> Vec<GeneratedFault> {
    let wanted = |name: &str| {
        let mut patterns = budget.services.iter();
        budget.services.is_empty() || patterns.any(|pattern| pattern::text(&pattern.value, name))
    };
    // Roles and jobs must be named explicitly: `*` matches services, and jobs have usually finished
    // by then.
    let is_named = |name: &str| budget.services.iter().any(|wanted| wanted.value == name);
    let is_drawn = |s: &&OutlineUnit| if s.is_job { is_named(&s.name) } else { wanted(&s.name) };
    let services = facts.services.iter().filter(is_drawn);
    let roles = facts.roles.iter().filter(|role| is_named(&role.name));
    let victims = services.map(FaultVictim::Service).chain(roles.map(FaultVictim::Role));
    let victims: Vec<FaultVictim<'_>> = victims.collect();
    let victims = random.swarm(&victims);
    let can_target = |kind: &ExploreFault| match kind {
        ExploreFault::PowerOff => !facts.shares_machines,
        // A split affects all services.
        ExploreFault::Split => budget.services.is_empty(),
        _ => true,
    };
    let kinds: Vec<ExploreFault> = budget.faults.iter().copied().filter(can_target).collect();
    let kinds = random.swarm(&kinds);
    let (shortest, longest) = budget.duration;
    let gap = (shortest + longest).mul_f64(random.choose(&DENSITIES));
    let gap = gap.max(lasts / FAULTS_MAX);
    let mut faults: Vec<GeneratedFault> = Vec::new();
    if victims.is_empty() || kinds.is_empty() {
        return faults;
    }
    let mut at = Duration::ZERO;
    // Schedule the first fault early, so that runs without faults are rare.
    let mut within = gap.min(lasts / 2);
    for _ in 0..2 * FAULTS_MAX {
        at = round_duration(at + within.mul_f64(random.unit()));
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
            let fault = fault::generate(kind, victim, facts, at, length, random);
            if fits(&fault, &faults, budget, facts) {
                faults.push(fault);
                if budget.max_concurrent > 1 && random.coin() {
                    within = gap.min(HEARTBEAT);
                }
                break;
            }
        }
    }
    faults
}

/// Returns true if the `explore` limits allow one more fault. Faults are generated in start order,
/// so only those active when the new one starts can overlap it.
fn fits(
    new: &GeneratedFault,
    others: &[GeneratedFault],
    budget: &ExploreBudget,
    facts: &SystemLayout,
) -> bool {
    let present = others.iter().filter(|other| other.to >= new.from);
    if present.count() >= budget.max_concurrent as usize {
        return false;
    }
    let mut lately = others.iter().filter(|other| other.to + SAME_ASPECT_GAP >= new.from);
    if lately.any(|other| other.conflicts_with(new)) {
        return false;
    }
    let felt = others.iter().filter(|other| other.to + budget.cooldown >= new.from);
    let felt: Vec<&GeneratedFault> = felt.chain([new]).collect();
    budget.min_healthy.0.iter().all(|(pattern, wanted)| {
        let group = facts.services.iter().filter(|s| pattern::text(&pattern.value, &s.name));
        let containers = group.flat_map(|service| &service.pods);
        let containers: Vec<&String> = containers.collect();
        let is_targeted = |c: &&&String| felt.iter().any(|fault| fault.targets.contains(c));
        let well = containers.iter().filter(|c| !is_targeted(c)).count();
        // A role's holder is only known at run time. Assume the worst case: each such fault hits
        // another healthy container.
        let can_target =
            |fault: &&&GeneratedFault| containers.iter().any(|c| fault.one_of.contains(c));
        well >= *wanted as usize + felt.iter().filter(can_target).count()
    })
}

/// Returns a log-uniformly distributed duration between `shortest` and `longest`.
fn length(shortest: Duration, longest: Duration, random: &mut SeededRandom) -> Duration {
    let (low, high) = (shortest.as_secs_f64(), longest.as_secs_f64());
    let drawn = low * (high / low).powf(random.unit());
    round_duration(Duration::from_secs_f64(drawn)).clamp(shortest, longest)
}

/// Rounds a duration down to two or three significant digits.
fn round_duration(time: Duration) -> Duration {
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
