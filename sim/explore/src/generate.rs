//! Generates fault schedules from a seed, within each phase's `explore` budget.
//!
//! The result is an ordinary scenario with explicit steps, which can be run, recorded, shrunk and
//! saved. Every fault ends with its phase, so later phases can expect a healthy system.
//!
//! A phase that ends with its workload has no known duration. Its faults start within the duration
//! that a run without faults measured, and are healed when the workload exits.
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
use squall_scenario::file::{PhaseLength, Scenario, ScenarioStep};
use squall_scenario::units::Time;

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

/// Numbers of faults for a workload that is short compared to a fault.
const WORKLOAD_FAULTS: [u32; 4] = [1, 1, 2, 4];

/// The default time limit of a workload under generated faults is this multiple of its duration
/// without faults, but at least [`WORKLOAD_TIMEOUT_MIN`].
const WORKLOAD_SLOWDOWN_MAX: u32 = 10;
const WORKLOAD_TIMEOUT_MIN: Duration = Duration::from_secs(600);

/// Returns the scenario with each `explore` setting replaced by the faults generated from `seed`.
pub fn generate(scenario: &Scenario, facts: &SystemLayout, seed: u64) -> Scenario {
    let mut drawn = scenario.clone();
    for (phase, steps) in drawn.phases.iter_mut().zip(steps(scenario, facts, seed)) {
        if phase.explore.take().is_some()
            && let Some(baseline) = facts.baseline.get(&phase.name.value)
            && let PhaseLength::Workload(exec) = &mut phase.length
        {
            exec.within.get_or_insert(Time(workload_timeout(*baseline)));
        }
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
        let Some(budget) = &phase.explore else {
            return Vec::new();
        };
        let mut random = SeededRandom::new(seed, &format!("faults of phase {number}"));
        let faults = match (&phase.length, facts.baseline.get(&phase.name.value)) {
            (PhaseLength::For(lasts), _) => schedule(budget, *lasts, facts, &mut random),
            (PhaseLength::Workload(exec), Some(&baseline)) => {
                let timeout = exec.within.map_or(workload_timeout(baseline), |time| time.0);
                schedule_for_workload(budget, baseline, timeout, facts, &mut random)
            }
            // The run without faults did not reach this phase. The parser rejects other lengths.
            _ => Vec::new(),
        };
        let step = |fault: GeneratedFault| ScenarioStep {
            line: phase.name.line,
            at: fault.from,
            duration: fault.act.can_be_undone().then_some(fault.to - fault.from),
            action: fault.act,
        };
        faults.into_iter().map(step).collect()
    });
    steps.collect()
}

fn workload_timeout(baseline: Duration) -> Duration {
    round_duration(baseline.saturating_mul(WORKLOAD_SLOWDOWN_MAX)).max(WORKLOAD_TIMEOUT_MIN)
}

/// Selects the targets and the fault kinds of one seed.
fn swarm<'a>(
    budget: &ExploreBudget,
    facts: &'a SystemLayout,
    random: &mut SeededRandom,
) -> (Vec<FaultVictim<'a>>, Vec<ExploreFault>) {
    let wanted = |name: &str| match budget.services.as_slice() {
        [] => !facts.untargeted.contains(name),
        patterns => patterns.iter().any(|pattern| pattern::text(&pattern.value, name)),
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
    (victims, random.swarm(&kinds))
}

/// Returns true if the fault would kill a workload, unless the budget names its targets.
fn kills_workload(
    kind: ExploreFault,
    victim: FaultVictim<'_>,
    budget: &ExploreBudget,
    facts: &SystemLayout,
) -> bool {
    matches!(kind, ExploreFault::Kill | ExploreFault::Stop | ExploreFault::PowerOff)
        && matches!(victim, FaultVictim::Service(unit) if facts.workload_hosts.contains(&unit.name))
        && budget.services.is_empty()
}

/// Generates faults that start at uniformly distributed points of a workload's progress. Their
/// durations are not scaled to the workload, because they must exceed its timeouts to cause retries.
fn schedule_for_workload(
    budget: &ExploreBudget,
    baseline: Duration,
    timeout: Duration,
    facts: &SystemLayout,
    random: &mut SeededRandom,
) -> Vec<GeneratedFault> {
    let (victims, kinds) = swarm(budget, facts, random);
    let mut faults: Vec<GeneratedFault> = Vec::new();
    if victims.is_empty() || kinds.is_empty() {
        return faults;
    }
    let (shortest, longest) = budget.duration;
    let mean_gap = (shortest + longest).mul_f64(random.choose(&DENSITIES) / 2.0);
    let count = random.choose(&WORKLOAD_FAULTS).max(baseline.div_duration_f64(mean_gap) as u32);
    // The runner's timers have a resolution of one millisecond.
    let baseline_ms = u64::try_from(baseline.as_millis()).unwrap_or(u64::MAX);
    let offsets = (0..count.min(FAULTS_MAX)).map(|_| random.below(baseline_ms));
    let mut offsets_ms: Vec<u64> = offsets.collect();
    offsets_ms.sort_unstable();
    // The time by which the earlier faults are assumed to have delayed the workload.
    let mut delay = Duration::ZERO;
    for offset_ms in offsets_ms {
        let at = Duration::from_millis(offset_ms) + delay;
        if at >= timeout {
            break;
        }
        for _ in 0..TRIES {
            let (victim, kind) = (random.choose(&victims), random.choose(&kinds));
            let length = match kind {
                ExploreFault::Reset => Duration::ZERO,
                _ => length(shortest, longest, random),
            };
            let fault = fault::generate(kind, victim, facts, at, length, random);
            if !kills_workload(kind, victim, budget, facts) && fits(&fault, &faults, budget, facts)
            {
                faults.push(fault);
                if random.coin() {
                    delay += length;
                }
                break;
            }
        }
    }
    faults
}

fn schedule(
    budget: &ExploreBudget,
    lasts: Duration,
    facts: &SystemLayout,
    random: &mut SeededRandom,
) -> Vec<GeneratedFault> {
    let (victims, kinds) = swarm(budget, facts, random);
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
            if !kills_workload(kind, victim, budget, facts) && fits(&fault, &faults, budget, facts)
            {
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
