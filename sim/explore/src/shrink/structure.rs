//! Removes whole elements of a scenario.

use squall_scenario::file::{Scenario, ScenarioStep, StepAction};

use super::{ShrinkSearch, action, subset};

pub(super) fn reduce(search: &mut ShrinkSearch<'_>) {
    remove_checks(search);
    steps(search);
    phases(search);
    clients(search);
    services(search);
    simplify_steps(search);
    reduce_preemptions(search);
}

/// Removes all checks except the one whose failure is being preserved.
fn remove_checks(search: &mut ShrinkSearch<'_>) {
    let breach = search.goal.failed_check.clone();
    search.try_change("checks removed", |scenario| {
        let is_wanted = |name: &str, phase: Option<&String>| {
            breach.what == name && breach.phase.as_ref() == phase
        };
        let invariants = &mut scenario.invariants;
        invariants.retain(|invariant| is_wanted(invariant.name(), None));
        invariants.dedup(); // it may be listed twice
        for phase in &mut scenario.phases {
            let name = Some(&phase.name.value);
            phase.expect.retain(|one| is_wanted(&one.quantity.name(), name));
        }
    });
}

fn steps(search: &mut ShrinkSearch<'_>) {
    let all: Vec<Vec<ScenarioStep>> = search.best.phases.iter().map(|p| p.steps.clone()).collect();
    let count = all.iter().map(Vec::len).sum();
    subset::minimize(count, |some| {
        search.try_change("steps removed", |scenario| {
            let mut number = 0..;
            for (phase, steps) in scenario.phases.iter_mut().zip(&all) {
                let numbered = steps.iter().zip(number.by_ref());
                let kept = numbered.filter(|(_, number)| some.contains(number));
                phase.steps = kept.map(|(step, _)| step.clone()).collect();
            }
        })
    });
}

fn phases(search: &mut ShrinkSearch<'_>) {
    let all = search.best.phases.clone();
    subset::minimize(all.len(), |some| {
        search.try_change("phases removed", |scenario| {
            scenario.phases = some.iter().map(|at| all[*at].clone()).collect();
        })
    });
}

fn clients(search: &mut ShrinkSearch<'_>) {
    let all = search.best.clients.clone();
    let phases = search.best.phases.clone();
    subset::minimize(all.len(), |some| {
        search.try_change("clients removed", |scenario| {
            scenario.clients = some.iter().map(|at| all[*at].clone()).collect();
            scenario.phases.clone_from(&phases);
            let clients = &scenario.clients;
            for phase in &mut scenario.phases {
                let is_there = |name: &String| clients.iter().any(|c| c.name.value == *name);
                phase.load.retain(|(name, _)| is_there(name));
                for step in &mut phase.steps {
                    if let StepAction::Load(loads) = &mut step.action {
                        loads.retain(|(name, _)| is_there(name));
                    }
                }
            }
        })
    });
}

/// Tries to remove each service, one at a time because dependents must be removed first. If the
/// scenario fails even without steps, a service that others use is only scaled down: removing it
/// could cause the same check to fail for a different reason.
fn services(search: &mut ShrinkSearch<'_>) {
    for service in &search.goal.layout.services {
        let left_out = &search.best.system.exclude;
        let is_left_out = |name: &String| left_out.iter().any(|one| one.value == *name);
        let is_asked = !service.peers.iter().all(is_left_out);
        if is_left_out(&service.name) {
            continue;
        }
        let is_needed = is_asked && !search.is_caused_by_steps;
        let without = |scenario: &mut Scenario| {
            scenario.system.exclude.push(service.name.clone().into());
            scenario.system.scale.remove(&service.name);
        };
        if is_needed || !search.try_change("services removed", without) {
            search.try_change("services scaled to one container", |scenario| {
                let scale = &mut scenario.system.scale;
                scale.insert(service.name.clone(), 1.into());
            });
        }
    }
}

/// Minimizes the set of preemption points needed for the failure.
fn reduce_preemptions(search: &mut ShrinkSearch<'_>) {
    const PREEMPTIONS_MAX: u32 = 1_000; // runs of practical length have fewer
    const OTHERS_MAX: usize = 100;
    if !search.goal.layout.has_threads {
        return;
    }
    let chosen = search.best.system.preemptions.clone();
    let all = chosen.unwrap_or_else(|| (1..=PREEMPTIONS_MAX).collect());
    subset::minimize(all.len(), |some| {
        search.try_change("preemptions removed", |scenario| {
            scenario.system.preemptions = Some(some.iter().map(|at| all[*at]).collect());
        })
    });
    if let Some([_, .., last]) = search.best.system.preemptions.as_deref() {
        // A single preemption at another point may suffice. Numbers refer to different points once
        // earlier preemptions are removed or the seed changes, so try both.
        let (numbers, own) = (1..=*last, search.best.seed);
        let seeds = [own].into_iter().chain((0..).map(Some).filter(|seed| *seed != own));
        let others = seeds.flat_map(|seed| numbers.clone().map(move |number| (seed, number)));
        others.take(OTHERS_MAX).any(|(seed, number)| {
            search.try_change("preemptions replaced by one", |scenario| {
                (scenario.seed, scenario.system.preemptions) = (seed, Some(vec![number]));
            })
        });
    }
}

/// Simplifies steps: fewer targets, and one link direction instead of two.
fn simplify_steps(search: &mut ShrinkSearch<'_>) {
    for (phase, step) in step_indices(&search.best) {
        search.simplify(
            "steps simplified",
            |scenario| action::simpler(&scenario.phases[phase].steps[step].action),
            |scenario, act| scenario.phases[phase].steps[step].action = act,
        );
    }
}

/// Returns the phase index and step index of every step.
pub(super) fn step_indices(scenario: &Scenario) -> Vec<(usize, usize)> {
    let phases = scenario.phases.iter().enumerate();
    phases.flat_map(|(phase, p)| (0..p.steps.len()).map(move |step| (phase, step))).collect()
}
