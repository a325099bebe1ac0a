//! Removes whole elements of a scenario.

use std::time::Duration;

use squall_record::FailedCheck;
use squall_scenario::file::{ExpectedQuantity, RoleRule, Scenario, ScenarioStep, StepAction};

use super::{FailureCause, ShrinkSearch, action, subset};

/// Removes properties, steps and phases.
pub(super) fn reduce_schedule(search: &mut ShrinkSearch<'_>) {
    remove_checks(search);
    properties(search);
    steps(search);
    delaying_faults(search);
    phases(search);
}

/// Removes clients, services, the targets of steps, and preemptions.
pub(super) fn reduce_system(search: &mut ShrinkSearch<'_>) {
    clients(search);
    inferred_roles(search);
    services(search);
    simplify_steps(search);
    reduce_preemptions(search);
}

pub(super) fn remove_checks(search: &mut ShrinkSearch<'_>) {
    let check = search.goal.failure.signature.check.clone();
    search.try_change(|scenario| remove_other_checks(scenario, &check));
}

/// Removes all invariants and expectations except `check`. This does not change the run.
pub(super) fn remove_other_checks(scenario: &mut Scenario, check: &FailedCheck) {
    let is_wanted =
        |name: &str, phase: Option<&String>| check.what == name && check.phase.as_ref() == phase;
    let sdk = scenario.provides_sdk();
    // Without its entry, the checker of a generated workload would have its default parameters.
    let implied = scenario.generated_workload.as_ref().map(|it| it.generate.checker().name());
    let invariants = &mut scenario.invariants;
    invariants.retain(|it| is_wanted(it.name(), None) || Some(it.name()) == implied);
    invariants.dedup(); // it may be listed twice
    for phase in &mut scenario.phases {
        let name = Some(&phase.name.value);
        phase.expect.retain(|one| is_wanted(&one.quantity.name(), name));
    }
    if scenario.provides_sdk() != sdk {
        scenario.antithesis.sdk = Some(sdk);
    }
}

/// Tries a run without preemptions, which is much cheaper for programs with many threads.
pub(super) fn disable_preemptions(search: &mut ShrinkSearch<'_>) {
    if search.goal.layout.has_threads {
        search.try_change(|scenario| {
            scenario.system.preemptions = Some(Vec::new());
        });
    }
}

/// Removes properties. The failing one may not be the only one that is needed: the command of
/// another can contain the assertion that fails.
fn properties(search: &mut ShrinkSearch<'_>) {
    let all = search.best.properties.clone();
    let sdk = Some(search.best.provides_sdk());
    subset::minimize(all.len(), |some| {
        let name = &search.goal.failure.signature.check.what;
        let is_needed = |index: &usize| all[*index].name.value == *name;
        (0..all.len()).filter(is_needed).all(|index| some.contains(&index))
            && search.try_change(|scenario| {
                scenario.properties = some.iter().map(|index| all[*index].clone()).collect();
                if Some(scenario.provides_sdk()) != sdk {
                    scenario.antithesis.sdk = sdk;
                }
            })
    });
}

fn steps(search: &mut ShrinkSearch<'_>) {
    if !search.is_caused_by_faults() {
        search.try_change(|scenario| FailureCause::Faults.remove_from(scenario));
    }
    // If either suffices, keep the faults that have the same effect with every seed.
    search.try_change(|scenario| {
        for phase in &mut scenario.phases {
            phase.steps.retain(|step| !action::depends_on_chance(&step.action));
        }
    });
    let all: Vec<Vec<ScenarioStep>> = search.best.phases.iter().map(|p| p.steps.clone()).collect();
    let count = all.iter().map(Vec::len).sum();
    subset::minimize(count, |some| {
        search.try_change(|scenario| {
            let mut number = 0..;
            for (phase, steps) in scenario.phases.iter_mut().zip(&all) {
                let numbered = steps.iter().zip(number.by_ref());
                let kept = numbered.filter(|(_, number)| some.contains(number));
                phase.steps = kept.map(|(step, _)| step.clone()).collect();
            }
        })
    });
}

/// Removes faults that are needed only because they delay a workload, by moving the later steps
/// earlier.
fn delaying_faults(search: &mut ShrinkSearch<'_>) {
    let candidates = |scenario: &Scenario| {
        let mut all = Vec::new();
        let phases = scenario.phases.iter().enumerate();
        for (index, phase) in phases.filter(|(_, phase)| phase.length.workload().is_some()) {
            for (step, pair) in phase.steps.windows(2).enumerate() {
                let gap = pair[1].at.saturating_sub(pair[0].at);
                if pair[0].action.is_fault() && !gap.is_zero() {
                    let shifts = [2, 3, 4, 1].map(|quarters| gap.as_millis() as u64 * quarters / 4);
                    all.extend(
                        shifts.map(|shift_ms| (index, step, Duration::from_millis(shift_ms))),
                    );
                }
            }
        }
        all
    };
    search.simplify(candidates, |scenario, (phase, step, shift)| {
        let steps = &mut scenario.phases[phase].steps;
        steps.remove(step);
        steps[step..].iter_mut().for_each(|later| later.at = later.at.saturating_sub(shift));
    });
}

fn phases(search: &mut ShrinkSearch<'_>) {
    let all = search.best.phases.clone();
    // A workload may create the data that later commands need. Without it they would fail for a
    // different reason, which only a control run without faults can detect.
    let is_setup = |index: &usize| all[*index].length.workload().is_some();
    let setup: Vec<usize> =
        (0..all.len()).filter(is_setup).filter(|_| !search.is_caused_by_faults()).collect();
    subset::minimize(all.len(), |some| {
        let is_followed = |index: &&usize| some.last().is_some_and(|last| last > *index);
        setup.iter().filter(is_followed).all(|index| some.contains(index))
            && search.try_change(|scenario| {
                scenario.phases = some.iter().map(|at| all[*at].clone()).collect();
            })
    });
}

fn clients(search: &mut ShrinkSearch<'_>) {
    let all = search.best.clients.clone();
    let phases = search.best.phases.clone();
    subset::minimize(all.len(), |some| {
        search.try_change(|scenario| {
            scenario.clients = some.iter().map(|at| all[*at].clone()).collect();
            scenario.phases.clone_from(&phases);
            let clients = &scenario.clients;
            for phase in &mut scenario.phases {
                let exists = |name: &String| clients.iter().any(|c| c.name.value == *name);
                phase.load.retain(|(name, _)| exists(name));
                for step in &mut phase.steps {
                    if let StepAction::Load(loads) = &mut step.action {
                        loads.retain(|(name, _)| exists(name));
                    }
                }
            }
        })
    });
}

/// Removes the inferred roles that nothing uses, so that their candidates can be removed.
fn inferred_roles(search: &mut ShrinkSearch<'_>) {
    for role in search.best.roles.clone() {
        if matches!(role.rule, RoleRule::InferredFrom(_)) {
            search.try_change(|scenario| {
                scenario.roles.retain(|it| it.name.value != role.name.value)
            });
        }
    }
}

/// Tries to remove each service, one at a time because dependents must be removed first. If the
/// scenario fails even without faults, a service that others use is only scaled down: removing it
/// could cause the same check to fail for a different reason. Commands may use any service.
fn services(search: &mut ShrinkSearch<'_>) {
    let commands = search.best.exec_commands().chain(search.best.property_commands());
    let mut hosts: Vec<String> = commands.map(|exec| exec.target.value.clone()).collect();
    hosts.extend(search.best.system.setup.iter().map(|setup| setup.service.value.clone()));
    // Assertions come from workloads in any container.
    let has_commands = !hosts.is_empty() || search.best.provides_sdk();
    for service in &search.goal.layout.services {
        let excluded = &search.best.system.exclude;
        let is_excluded = |name: &String| excluded.iter().any(|one| one.value == *name);
        let has_peers = !service.peers.iter().all(is_excluded);
        if is_excluded(&service.name) {
            continue;
        }
        let is_host = hosts.iter().any(|host| *host == service.name || service.pods.contains(host));
        let mut generated = search.best.generated_workload.iter();
        if generated.any(|it| it.service.value == service.name || it.is_node(&service.name)) {
            continue;
        }
        let is_needed = is_host || ((has_peers || has_commands) && !search.is_caused_by_faults());
        let exclude = |scenario: &mut Scenario| {
            scenario.system.exclude.push(service.name.clone().into());
            scenario.system.scale.remove(&service.name);
            for phase in &mut scenario.phases {
                phase.skip_healthchecks.retain(|name| name.value != service.name);
            }
            for expectation in scenario.phases.iter_mut().flat_map(|it| &mut it.expect) {
                if let ExpectedQuantity::ZeroDowntime(names) = &mut expectation.quantity
                    && names.len() > 1
                {
                    names.retain(|name| name.value != service.name);
                }
            }
        };
        if is_needed || !search.try_change(exclude) {
            search.try_change(|scenario| {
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
        search.try_change(|scenario| {
            scenario.system.preemptions = Some(some.iter().map(|at| all[*at]).collect());
        })
    });
    if let Some([_, .., last]) = search.best.system.preemptions.as_deref() {
        // A single preemption at another point may suffice. Numbers refer to different points once
        // earlier preemptions are removed or the seed changes, so try both.
        let numbers = 1..=*last;
        let current = search.best.seed;
        let seeds = [current].into_iter().chain((0..).map(Some).filter(|seed| *seed != current));
        let others = seeds.flat_map(|seed| numbers.clone().map(move |number| (seed, number)));
        others.take(OTHERS_MAX).any(|(seed, number)| {
            search.try_change(|scenario| {
                (scenario.seed, scenario.system.preemptions) = (seed, Some(vec![number]));
            })
        });
    }
}

/// Simplifies steps: fewer targets, and one link direction instead of two.
fn simplify_steps(search: &mut ShrinkSearch<'_>) {
    for (phase, step) in step_indices(&search.best) {
        search.simplify(
            |scenario| action::simpler(&scenario.phases[phase].steps[step].action),
            |scenario, action| scenario.phases[phase].steps[step].action = action,
        );
    }
}

/// Returns the phase index and step index of every step.
pub(super) fn step_indices(scenario: &Scenario) -> Vec<(usize, usize)> {
    let phases = scenario.phases.iter().enumerate();
    phases.flat_map(|(phase, p)| (0..p.steps.len()).map(move |step| (phase, step))).collect()
}
